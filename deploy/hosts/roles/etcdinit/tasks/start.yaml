- name: Install etcd and etcdctl
  ansible.builtin.unarchive:
    src: "{{ etcdinit_etcd_url }}"
    remote_src: true
    dest: /usr/bin
    include: ["*/etcd", "*/etcdctl"]
    extra_opts: [--strip-components=1, --wildcards, --no-same-owner]
  when: etcdinit_etcd_url is defined

- name: Install the certificates and keys
  ansible.builtin.copy:
    src: "{{ etcdinit_secrets_dir }}/{{ item }}"
    dest: /etc/etcd/tls/
    owner: root
    group: etcd
    mode: "0640"
    directory_mode: "0750"
  loop: "{{ etcdinit_tls_files }}"
  diff: false

- name: Write the settings, and start etcd
  etcdinit_start:
    request: "{{ etcdinit_request }}"
    package: "{{ etcdinit_package_copy }}"

# A host that fails early stops the run here, while the others would wait for it until the long timeout.
- name: Wait for the start
  etcdinit_wait:
    size: "{{ etcdinit_hosts | length }}"
    timeout: 20
  register: etcdinit_start

- name: Wait longer
  when: etcdinit_start.waiting_for != ''
  block:
    - name: Show what the member is waiting for
      ansible.builtin.debug:
        msg: "{{ etcdinit_start.waiting_for }}"

    - name: Wait up to 15 minutes, because a replacement begins after five
      etcdinit_wait:
        size: "{{ etcdinit_hosts | length }}"
        timeout: 900
      register: etcdinit_late_start
      failed_when: etcdinit_late_start is failed or etcdinit_late_start.waiting_for != ''
