# Unlike the module file, this leaves an existing directory alone. On NFS, root may not be allowed to change it.
- name: Create the snapshot directory
  ansible.builtin.command:
    argv: [install, -d, -o, "{{ etcdinit_member.user }}", -m, "0700", "{{ etcdinit_location }}"]
    creates: "{{ etcdinit_location }}"
  when: etcdinit_location is abs
  throttle: 1
