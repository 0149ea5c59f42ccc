# The steps from which tasks/choose_config.yaml derives etcd.yaml. etcdinit_host is the result of etcdinit_config_info.
etcdinit_host_values: "{{ etcdinit_host.text | from_yaml or {} }}"
etcdinit_members_configs: >-
  {{ ansible_play_hosts | map('extract', hostvars, 'etcdinit_host') | selectattr('running')
     | map(attribute='text') | list }}

# The source is etcdinit_config. Without it, a member keeps its file and a new host gets the members'. Only a new
# cluster gets the role's default.
etcdinit_uses_file: "{{ etcdinit_config is defined or (etcdinit_creating and not etcdinit_members_configs) }}"
etcdinit_file_text: >-
  {{ lookup('file', etcdinit_config | default(role_path ~ '/files/etcd.yaml') | expanduser | realpath, rstrip=false)
     | string }}
etcdinit_config_text: >-
  {%- if not etcdinit_uses_file and (etcdinit_host.running or not etcdinit_creating) -%}
    {{ etcdinit_host.text | string }}
  {%- elif not etcdinit_uses_file -%}
    {{ etcdinit_members_configs | first | string }}
  {%- elif etcdinit_domain | default('example.org') in etcdinit_file_text -%}
    {{ etcdinit_file_text }}
  {%- else -%}
    {{ etcdinit_file_text | replace('example.org', etcdinit_domain | default('')) | string }}
  {%- endif -%}
etcdinit_config_values: "{{ etcdinit_config_text | from_yaml or {} }}"
