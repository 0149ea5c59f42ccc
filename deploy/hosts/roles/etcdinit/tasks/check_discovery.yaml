- name: Discover the members
  etcdinit_trial:
    request: "{{ etcdinit_request }}"
    arguments: [discover, --timeout=20s]
  register: etcdinit_discovered
  check_mode: false

- name: Check that each host has discovered exactly the hosts of the run
  ansible.builtin.assert:
    that:
      - etcdinit_discovered.report.peers | length == etcdinit_hosts | length
      - etcdinit_reports | map(attribute='self') | unique | list | length == etcdinit_hosts | length
      - etcdinit_reports | map(attribute='peers') | map('map', attribute='peerURLs') | map('list')
        | unique | list | length == 1
    fail_msg: >-
      The inventory and the discovery source must list the same hosts, but this host has discovered
      {{ etcdinit_discovered.report.peers | map(attribute='name') | join(', ') }}.
    quiet: true
  vars:
    etcdinit_reports: "{{ ansible_play_hosts | map('extract', hostvars, ['etcdinit_discovered', 'report']) | list }}"
