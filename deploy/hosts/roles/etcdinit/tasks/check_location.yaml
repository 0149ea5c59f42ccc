# Empty members form a new cluster only if the location has no snapshots. A volume that is not mounted would hide them.
- name: Prepare the location
  ansible.builtin.import_tasks: create_location.yaml

- name: Create a file in the location
  ansible.builtin.command:
    argv: [runuser, -u, etcd, --, mktemp, "{{ etcdinit_location }}/.etcdinit-probe-XXXXXXXX"]
  register: etcdinit_probe
  changed_when: true
  run_once: true # noqa: run-once[task] (the play's strategy is linear)

- name: Look for the file
  ansible.builtin.command:
    argv: [runuser, -u, etcd, --, test, -w, "{{ etcdinit_probe.stdout }}"]
  register: etcdinit_probed
  changed_when: false
  failed_when: false

- name: Remove the file
  ansible.builtin.command:
    argv: [runuser, -u, etcd, --, rm, "{{ etcdinit_probe.stdout }}"]
  changed_when: true
  run_once: true # noqa: run-once[task]

- name: Check that the location is shared
  ansible.builtin.assert:
    that: etcdinit_probed.rc == 0
    fail_msg: >-
      The location is not shared: etcd's user on this host cannot write to a file of {{ ansible_play_hosts | first }}.
    quiet: true
