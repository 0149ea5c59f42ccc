# The playbook create.yaml runs this. Apart from root's password, it changes nothing that a running member reads.
- name: Check the variables
  ansible.builtin.import_tasks: check_variables.yaml

- name: Check the kind
  ansible.builtin.assert:
    that: etcdinit_kind == 'systemd'
    fail_msg: Only the kind systemd can create members, so add hosts with the tool that has installed your etcd.
    quiet: true

- name: Check the secrets
  ansible.builtin.import_tasks: check_secrets.yaml

- name: Check each host
  ansible.builtin.import_tasks: check_host.yaml

- name: Check that a new host gets all that the members have
  ansible.builtin.import_tasks: check_new_host.yaml
  when: not etcdinit_member.running

- name: Announce the start
  ansible.builtin.debug:
    msg: etcd {{ 'would start' if ansible_check_mode else 'starts' }} on {{ inventory_hostname }}
  changed_when: true
  when: not etcdinit_member.running

- name: Note whether this is a preview with new hosts, which playbook.yaml would refuse
  ansible.builtin.set_fact:
    etcdinit_previews_start: "{{ ansible_check_mode and etcdinit_running | length < etcdinit_members | length }}"

- name: Provide the package
  ansible.builtin.import_tasks: install.yaml

- name: Check the discovery with the new settings
  ansible.builtin.import_tasks: check_discovery.yaml

- name: Check the location before a new cluster relies on it
  ansible.builtin.include_tasks: check_location.yaml
  when: etcdinit_location is abs and not etcdinit_running and not ansible_check_mode

- name: Install root's password, if there is one
  ansible.builtin.copy:
    src: "{{ etcdinit_secrets_dir }}/root-password"
    dest: /etc/etcd/root-password
    owner: root
    group: etcd
    mode: "0640"
    force: false
  diff: false
  when: "'root-password' in etcdinit_secret_digests"

- name: Enable the members that were started by hand, as for a restore
  ansible.builtin.systemd:
    name: etcd
    enabled: true
  when: etcdinit_member.running

- name: Start the new members
  ansible.builtin.import_tasks: start.yaml
  when: not etcdinit_member.running and not ansible_check_mode
