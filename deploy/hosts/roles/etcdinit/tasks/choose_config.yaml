# These tasks set etcdinit_new_config, for the kind systemd.
- name: Read the host's etcd.yaml
  etcdinit_config_info:
  register: etcdinit_host

- name: Check that the members have one etcd.yaml for the new hosts
  ansible.builtin.assert:
    that: etcdinit_members_configs | map('from_yaml') | unique | list | length <= 1
    fail_msg: The members' etcd.yaml files differ, so name the right one in etcdinit_config.
    quiet: true
  when: etcdinit_creating and not etcdinit_host.running and etcdinit_config is undefined

- name: Check that a new etcd.yaml gets your domain
  ansible.builtin.assert:
    that: etcdinit_domain | default('') is match('[\w.-]+\Z')
    fail_msg: Set etcdinit_domain to your DNS domain, which replaces example.org in etcd.yaml.
    quiet: true
  when: etcdinit_uses_file and 'example.org' in etcdinit_file_text

- name: Choose the new etcd.yaml
  ansible.builtin.set_fact:
    etcdinit_new_config:
      text: "{{ etcdinit_config_text | string }}"
      data_dir: "{{ etcdinit_config_values['data-dir'] | default('', true) }}"
      wal_dir: "{{ etcdinit_config_values['wal-dir'] | default('', true) }}"

- name: Check that the data stays where it is
  ansible.builtin.assert:
    that:
      - etcdinit_new_config.data_dir is abs
      - not etcdinit_host_values or etcdinit_host_values.get('data-dir') == etcdinit_config_values.get('data-dir')
      - not etcdinit_host_values or etcdinit_host_values.get('wal-dir') == etcdinit_config_values.get('wal-dir')
    fail_msg: >-
      etcd would start empty, unless etcdinit_config has an absolute data-dir, and the same data-dir and wal-dir as any
      /etc/etcd/etcd.yaml on this host.
    quiet: true
  when: etcdinit_config_text != etcdinit_host.text

- name: Check that no setting is lost
  ansible.builtin.assert:
    that: etcdinit_lost_keys | length == 0
    fail_msg: >-
      Only this host's /etc/etcd/etcd.yaml sets {{ etcdinit_lost_keys | join(', ') }}, so add that to etcdinit_config,
      or delete it on the host.
    quiet: true
  vars:
    etcdinit_lost_keys: >-
      {{ etcdinit_host_values | list | difference(etcdinit_config_values | list + ['listen-metrics-urls']) | sort }}
