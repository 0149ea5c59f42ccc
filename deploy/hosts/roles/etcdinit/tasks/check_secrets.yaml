- name: Compute the checksums with which the hosts compare their secrets
  ansible.builtin.set_fact:
    etcdinit_secret_digests: >-
      {{ dict(etcdinit_paths | map('basename') | zip(query('file', *etcdinit_paths) | map('hash', 'sha256'))) }}
  vars:
    etcdinit_paths: >-
      {{ [etcdinit_secrets_dir] | product(etcdinit_tls_files + ['root-password']) | map('join', '/')
         | select('file') | list }}
  no_log: true

- name: Check that the certificates exist
  ansible.builtin.assert:
    that: etcdinit_tls_files is subset(etcdinit_secret_digests | list)
    fail_msg: >-
      {{ etcdinit_secrets_dir }} lacks {{ etcdinit_tls_files | reject('in', etcdinit_secret_digests) | join(', ') }},
      so set etcdinit_secrets, or run etcdinit cert members if this cluster has never run.
    quiet: true
