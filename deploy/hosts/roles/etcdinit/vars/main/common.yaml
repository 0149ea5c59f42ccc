etcdinit_creating: false # create.yaml overrides this.

# etcdinit_member is the result of the module etcdinit_member_info for one host.
etcdinit_members: "{{ ansible_play_hosts | map('extract', hostvars, 'etcdinit_member') | list }}"
etcdinit_running: "{{ etcdinit_members | selectattr('running') | list }}"
etcdinit_any_restart: "{{ ansible_play_hosts | map('extract', hostvars, 'etcdinit_restart') is any }}"

# Unlike the play's hosts, the group does not shrink with --limit or after a failure in an earlier play.
etcdinit_hosts: "{{ groups.get(etcdinit_group | default('etcd_cluster' if 'etcd_cluster' in groups else 'etcd'), []) }}"

# A host's answer can only choose among etcdinit's packages.
etcdinit_package_dir: "{{ etcdinit_packages | expanduser | realpath }}"
etcdinit_package_files: >-
  {{ query('fileglob', etcdinit_package_dir ~ '/etcdinit_*.deb', etcdinit_package_dir ~ '/etcdinit-*.rpm')
     | select('search', etcdinit_member.package_suffix | regex_escape ~ '$') | list }}
etcdinit_package_copy: /var/cache/etcdinit{{ etcdinit_package_files | first | splitext | last }}

etcdinit_secrets_dir: "{{ etcdinit_secrets | expanduser | realpath }}"
etcdinit_tls_files: [ca.crt, tls.crt, tls.key, jwt.key]

# The modules' argument, which plan.Request describes. It is one JSON text, because Ansible would otherwise mask each
# of its values in their results, even a 3 or a 0.
etcdinit_request: >-
  {{ dict(
       kind=etcdinit_kind,
       location=etcdinit_location,
       metrics_url=etcdinit_metrics_url | default(none),
       settings=etcdinit_settings,
       hosts=etcdinit_hosts,
       drop_in='' if etcdinit_kind == 'systemd' else lookup('file', role_path ~ '/../../' ~ etcdinit_kind ~ '.conf'),
       root_drop_in=lookup('file', role_path ~ '/../../root.conf', rstrip=false),
       config=etcdinit_new_config if etcdinit_kind == 'systemd' else {},
       creating=etcdinit_creating,
       secrets=etcdinit_secret_digests if etcdinit_creating else {},
     ) | to_json }}
