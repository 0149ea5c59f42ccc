- name: Check that etcd can be installed
  ansible.builtin.assert:
    that: etcdinit_member.has_etcd or etcdinit_etcd_url is defined
    fail_msg: This host has no /usr/bin/etcd, so set etcdinit_etcd_url to the archive of your cluster's version.
    quiet: true

# Without the members' encryption recipient, for example, the new member would save unencrypted snapshots.
- name: Check that the new host gets each of the members' settings
  ansible.builtin.assert:
    that: etcdinit_lacking | length == 0
    fail_msg: >-
      This host would lack {{ etcdinit_lacking | join(', ') }}, so delete that from the members' etcdinit.env if it is
      left over from a recovery, and otherwise add it to etcdinit_settings.
    quiet: true
  vars:
    etcdinit_lacking: >-
      {{ etcdinit_running | map(attribute='setting_names') | flatten | unique
         | difference(etcdinit_member.setting_names + ['ETCDINIT_RESTORE_SNAPSHOT', 'ETCDINIT_REQUIRE_MARK']) | sort }}

- name: Check that the new host has a data volume, if all members have one
  ansible.builtin.assert:
    that: etcdinit_member.has_data_volume
    fail_msg: The members keep their data on a separate volume, so mount this host's volume first.
    quiet: true
  when: etcdinit_running | length > 0 and etcdinit_running | map(attribute='has_data_volume') is all
