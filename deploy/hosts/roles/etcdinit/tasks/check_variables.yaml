# Ansible chooses the hosts before it reads the inventory's variables, so they may be those of another cluster.
- name: Check that there is no doubt about the group
  ansible.builtin.assert:
    that:
      - etcdinit_named_groups | difference(groups | list) | length == 0
      - etcdinit_named_groups | map('extract', groups) | map('sort') | unique | list | length <= 1
      - etcdinit_named_groups | map('extract', groups) | reject('superset', ansible_play_hosts_all) | list == []
    fail_msg: These hosts may belong to another cluster, so name the members' group with -e etcdinit_group=GROUP.
    quiet: true
  vars:
    etcdinit_named_groups: >-
      {{ groups.all | map('extract', hostvars) | selectattr('etcdinit_group', 'defined')
         | map(attribute='etcdinit_group') | unique | list
         or ['etcd', 'etcd_cluster'] | select('in', groups) | list }}
  run_once: true # noqa: run-once[task] (the play's strategy is linear)

- name: Check that the run includes the whole group
  ansible.builtin.assert:
    that: ansible_play_hosts | sort == etcdinit_hosts | sort
    fail_msg: >-
      The run must include each of the {{ etcdinit_hosts | length }} members in the group, so omit --limit, and name
      one cluster's group with -e etcdinit_group=GROUP if necessary.
    quiet: true
  run_once: true # noqa: run-once[task]

- name: Check etcdinit_location
  ansible.builtin.assert:
    that: etcdinit_location is match('(/|s3://)[\w .,:=+/-]+\Z')
    fail_msg: etcdinit_location must begin with / or s3://, and contain only letters, digits, spaces and _.,:=+/-
    quiet: true

- name: Check etcdinit_metrics_url
  ansible.builtin.assert:
    that: etcdinit_metrics_url is string and etcdinit_metrics_url is match('(https?://[][\w.:-]+:\d+)?\Z')
    fail_msg: etcdinit_metrics_url must be "", or a URL with a port, such as http://127.0.0.1:2381.
    quiet: true
  when: etcdinit_metrics_url is defined

- name: Check that etcdinit_config applies to the kind
  ansible.builtin.assert:
    that: etcdinit_kind == 'systemd'
    fail_msg: etcdinit_config needs the kind systemd, so put etcd's variables into etcdinit_settings instead.
    quiet: true
  when: etcdinit_config is defined
