# An Ansible playbook that boots a cluster. Copy it to the root of a clone, where its src paths begin.
# downloads.example.org stands for a server of yours with the package that you built.
- hosts: etcd
  become: true
  # All at once: each start waits for the others.
  strategy: free
  tasks:
  - name: packages
    ansible.builtin.apt:
      deb: https://downloads.example.org/etcdinit.deb
  - name: etcd and etcdctl
    ansible.builtin.shell: 'curl -fsSL https://github.com/etcd-io/etcd/releases/download/v3.7.5/etcd-v3.7.5-linux-amd64.tar.gz | tar -xz --no-same-owner -C /usr/bin --strip-components=1 --wildcards "*/etcd" "*/etcdctl"'
    args: {creates: /usr/bin/etcd}
  - name: configuration
    ansible.builtin.copy:
      src: deploy/systemd/config-file/etcd.yaml
      dest: /etc/etcd/etcd.yaml
      mode: "0644"
  - name: service
    ansible.builtin.copy:
      src: deploy/systemd/exec/etcd.service
      dest: /etc/systemd/system/etcd.service
      mode: "0644"
  - name: start
    ansible.builtin.systemd_service:
      name: etcd
      daemon_reload: true
      enabled: true
      state: started
    async: 600
    poll: 5
