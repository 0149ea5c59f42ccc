# Once the collection is installed, this file's name is etcdinit.hosts.create.
- name: Create a cluster, or add hosts to it
  ansible.builtin.import_playbook: ../create.yaml
