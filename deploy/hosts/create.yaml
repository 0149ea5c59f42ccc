# This Ansible playbook starts etcd on the hosts that have no member: all hosts of a new cluster, a new member's or a
# rebuilt one. docs/ansible.md describes the command, and roles/etcdinit/tasks/create.yaml lists the steps.
- name: Start the hosts that have no member
  hosts: >-
    {{ groups.get(etcdinit_group | default('etcd_cluster' if 'etcd_cluster' in groups else 'etcd'))
       or undef('Name the inventory group of the members with -e etcdinit_group=GROUP.') }}
  become: true
  gather_facts: false
  any_errors_fatal: true
  strategy: linear
  tasks:
    - name: Prepare and start the hosts
      ansible.builtin.import_role:
        name: etcdinit
        tasks_from: create
      vars:
        etcdinit_creating: true

- name: Set up the backups, and update the other members
  ansible.builtin.import_playbook: playbook.yaml
