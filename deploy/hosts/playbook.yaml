# This Ansible playbook adds etcdinit to a running etcd cluster, or upgrades it. It checks all hosts and saves a snapshot,
# and then restarts one member at a time. docs/hosts/README.md describes the command and the etcdinit_* variables.
#
# With Patroni, enable failsafe_mode first. Otherwise the restart of a member can demote the primary.
- name: Check and prepare all hosts
  hosts: &hosts "{{ groups[etcdinit_group | default('etcd_cluster' if 'etcd_cluster' in groups else 'etcd')] }}"
  become: true
  gather_facts: false
  strategy: linear
  any_errors_fatal: true
  vars: &vars
    env_file: /etc/etcd/etcdinit.env
    drop_in_file: /etc/systemd/system/etcd.service.d/etcdinit.conf
    packaged: "{{ lookup('file', etcdinit_kind + '.conf') }}"
    member: "{{ survey.stdout | from_yaml }}"
    metrics_url: "{{ etcdinit_metrics_url | default(member.metrics_url) }}"
    # In systemd, the variables of an EnvironmentFile= override Environment=, so etcd's own metrics URL remains.
    drop_in: |
      {{ packaged }}
      {% if not member.metrics_in_unit %}
      {{ '' if metrics_url else '#' }}Environment=ETCD_LISTEN_METRICS_URLS={{ metrics_url }}
      {% endif %}
      {% for dir in member.directories if 'RequiresMountsFor=' + dir not in packaged.splitlines() %}
      [Unit]
      RequiresMountsFor={{ dir | quote }}
      {% endfor %}
    settings: "{{ etcdinit_settings | default({}) }}"
    packages: "{{ query('fileglob', etcdinit_packages | default(playbook_dir + '/../../dist/packages') + '/' + member.package) }}"
    package_file: /var/cache/etcdinit.{{ member.package[-3:] }}
    as_etcd: runuser -u {{ member.user | quote }} -- env SNAPSHOT_LOCATION={{ etcdinit_location | quote }}
    any_pending: "{{ ansible_play_hosts | map('extract', hostvars, 'pending') | select | list | length > 0 }}"
  tasks:
  - name: Check the variables
    ansible.builtin.assert:
      that:
      - etcdinit_kind | default('') in ['debian', 'autobase', 'kubespray']
      - etcdinit_location | default('') is match('(/|s3://)[\w .,:=+/-]+$')
      - etcdinit_metrics_url | default('') is match('(https?://[][\w.:-]+:\d+)?$')
      - settings.keys() | reject('match', '(?!SNAPSHOT_LOCATION$)[A-Z]\w*$') | list == []
      - settings.values() | map('string') | select('search', '[\r\n]') | list == []
      fail_msg: A variable is missing or invalid. See "Use the playbook" in docs/hosts/README.md.
      quiet: true

  - name: Check that the drop-in matches etcd's unit
    ansible.builtin.shell:
      cmd: |
        refuse() { echo "$*" >&2; exit 1; }
        show() { systemctl show etcd --property "$1" --value; }
        [ "$(show SubState)" = running ] || refuse "The cluster is not healthy: etcd.service is not running."
        pid=$(show MainPID) user=$(show User) others=$(show DropInPaths | sed 's|{{ drop_in_file }}||')
        wanted={{ packaged | regex_search('(?<= exec -- ).*') | quote }}
        command=$(show ExecStart | sed -E 's/.* argv\[\]=(.*) ; ignore_errors.*/\1/
          s,^/usr/bin/etcdinit exec -- |^/bin/bash -c GOMAXPROCS=\$\(nproc\) ,,')
        [ "$command" = "$wanted" ] || [ "$command \$DAEMON_ARGS" = "$wanted" ] ||
          refuse "ExecStart= of etcd.service is not $wanted. Check etcdinit_kind, or follow the steps by hand."
        for file in $others; do
          [[ ${file##*/} < etcdinit.conf ]] || ! grep -q '^\s*ExecStart\s*=' "$file" || refuse "ExecStart= in $file would override the drop-in."
        done
        [[ ${user:=root} =~ ^(etcd|root)$ ]] || refuse "etcd runs as $user. Follow the steps by hand."

        directories=$(readlink /proc/$pid/fd/* | sed -nE 's,/member/(snap/db|wal/[^/]*\.wal)$|/[^/]*\.wal$,,p' | sort -u)
        [ -n "$directories" ] || refuse "The main process of etcd.service has no open database. Follow the steps by hand."
        list() { sed -n "s/'/''/g; s/..*/'&',/p" | tr -d '\n'; }
        unit_settings() { show Environment | tr ' ' '\n'; grep -sh ETCDINIT_ /dev/null $(show EnvironmentFiles | cut -d ' ' -f 1); }
        echo "user: $user"
        echo "started: '$(TZ=UTC show ExecMainStartTimestamp)'"
        echo "invocation: '$(show InvocationID)'"
        echo "pid: $pid"
        echo "adopted: $(grep -qz ^ETCDINIT_METRICS_FILE= /proc/$pid/environ && echo true || echo false)"
        echo "directories: [$(list <<<"$directories")]"
        echo "volumes: [$(xargs -rd '\n' -n 1 findmnt -no TARGET -T <<<"$directories" | sort -u | list)]"
        # The default marker file is set in etcdinit.env even if the unit has it, because rescue does not read the unit.
        in_unit=$(unit_settings | grep -vP '=\W*\.etcd-volume\W*$' | grep -oP '^[\s"]*\KETCDINIT_\w+(?=\s*=)')
        echo "keys: [$( (grep -soP '^\s*\K\w+(?=\s*=)' {{ env_file }}; echo "$in_unit") | list)]"
        echo "metrics_url: '$(grep -soP -m 1 '^#?Environment=ETCD_LISTEN_METRICS_URLS=\K.*' {{ drop_in_file }} || echo http://0.0.0.0:2381)'"
        echo "metrics_in_unit: $(grep -qiE '^[^#]*listen.metrics.urls' /proc/$pid/cmdline $(show FragmentPath) $others && echo true || echo false)"
        if [ -e /etc/debian_version ]; then echo "package: etcdinit_*_$(dpkg --print-architecture).deb"; else echo "package: etcdinit-*.$(uname -m).rpm"; fi
      executable: /bin/bash
    register: survey
    changed_when: false
    check_mode: false

  - name: Check that the changes break nothing on this host
    ansible.builtin.shell:
      cmd: |
        refuse() { echo "$*" >&2; exit 1; }
        [ {{ packages | length }} = 1 ] || refuse "Found {{ packages | length }} files named {{ member.package }}, not one. Run make packages."
        own=$(grep -snvxF -f <(echo {{ drop_in | quote }}; cat /usr/share/etcdinit/hosts/{{ etcdinit_kind }}.conf 2>/dev/null) {{ drop_in_file }} |
          grep -vE '^[0-9]+:(#|Environment=ETCD_LISTEN_METRICS_URLS=\S*$)' | cut -d : -f 1 | xargs)
        [ -z "$own" ] || refuse "{{ drop_in_file }} has your own lines ($own). Move them to another drop-in."
        shared=$(find /etc/etcd/ -user etcd ! -type l \( -perm -g=r ! -perm -o=r ! -group etcd ! -group root -o -name '*.wal' \) 2>/dev/null)
        [ -z "$shared" ] || refuse "Changing the owner and group of these files could lock out their users: $shared"
        port={{ '' if member.metrics_in_unit else metrics_url.split(':') | last }}
        [ -z "$port" ] || ! ss -Hltnp "sport = :$port" | grep -qv pid={{ member.pid }}, || refuse "Port $port is in use. Set etcdinit_metrics_url."

        location={{ etcdinit_location | quote }}
        current=$(grep -soP '^\s*SNAPSHOT_LOCATION\s*=\s*\K.*\S' {{ env_file }} | tail -n 1 | tr -d "\"'")
        [ -z "$current" ] || [ "${current%/}" = "${location%/}" ] ||
          refuse "{{ env_file }} has another SNAPSHOT_LOCATION. Use that location, or delete the line to move the backups."
        [ -e "$location" ] || [[ $location == s3://* ]] || location=$(dirname "$location")
        [[ $location == s3://* ]] || [[ $(findmnt -fno TARGET -T "$location") == /?* ]] || refuse "The location is not shared: $location is not on a mounted volume."
      executable: /bin/bash
    changed_when: false
    check_mode: false

  - name: Copy the package
    ansible.builtin.copy: {src: "{{ packages[0] }}", dest: "{{ package_file }}", mode: "0644"}
    diff: false
    register: package
  # This compares the contents, because two builds can have the same version.
  - name: Install the package
    ansible.builtin.shell: |
      {% if package_file.endswith('.deb') %}
      dpkg-query -s etcdinit | grep -q 'ok installed' &&
        [ "$(dpkg-query --control-show etcdinit md5sums)" = "$(dpkg-deb -I {{ package_file }} md5sums)" ] || dpkg -i {{ package_file }}
      {% else %}
      [ "$(rpm -q --qf '[%{FILEDIGESTS}]' etcdinit)" = "$(rpm -qp --nosignature --qf '[%{FILEDIGESTS}]' {{ package_file }})" ] ||
        rpm -Uv --force --nosignature {{ package_file }}
      {% endif %}
    register: installation
    changed_when: installation.stdout != ''
  - name: Make root the owner of the settings
    ansible.builtin.command: find /etc/etcd/ -user etcd ! -type l -exec chgrp etcd {} ; -exec chmod g+rX,go-w {} ; -exec chown -v root {} ;
    register: owners
    changed_when: owners.stdout != ''
  - name: Let only root and etcd read etcdinit.env
    ansible.builtin.file:
      {path: "{{ env_file }}", state: touch, owner: root, group: etcd, mode: "0640", modification_time: preserve, access_time: preserve}
  - name: Write your settings
    ansible.builtin.lineinfile: &setting
      path: "{{ env_file }}"
      regexp: ^\s*{{ item.key }}\s*=
      line: "{{ item.key }}={{ item.value | string | quote }}"
      create: "{{ ansible_check_mode }}"
    loop: "{{ settings | dict2items }}"
    register: yours
    no_log: true
    diff: false

  - name: Compare the drop-in
    ansible.builtin.copy: &drop_in {content: "{{ drop_in }}", dest: "{{ drop_in_file }}", mode: "0644"}
    check_mode: true
    register: comparison
  # Timestamps, unlike a handler, still show a pending restart after a run has failed or was interrupted.
  - name: List the files that have changed since etcd started
    ansible.builtin.shell: |
      find /usr/bin/etcdinit -newerct {{ member.started | quote }}
      find {{ env_file }} {{ drop_in_file }} -newermt {{ member.started | quote }}
      test -x /usr/bin/etcdinit
    register: newer
    failed_when: newer.rc != 0 and not ansible_check_mode
    changed_when: false
    check_mode: false
  - name: Decide whether the member needs a restart
    ansible.builtin.set_fact:
      missing: "{{ missing_settings }}"
      pending: >-
        {{ newer.stdout != '' or not member.adopted or comparison is changed or missing_settings | length > 0
           or (ansible_check_mode and (package is changed or yours is changed)) }}
    vars:
      defaults:
        SNAPSHOT_LOCATION: "{{ etcdinit_location }}"
        ETCDINIT_IF_RUNNING: replace
        ETCDINIT_RESTORE_SNAPSHOT: manual://
        ETCDINIT_REQUIRE_MARK: "{{ '' if '/' in member.volumes else '.etcd-volume' }}"
      missing_settings: "{{ defaults | dict2items | selectattr('value') | rejectattr('key', 'in', member['keys'] + settings | list) | list }}"
  - name: End a run with --check here if etcdinit is not installed
    ansible.builtin.meta: end_play
    when: ansible_play_hosts | map('extract', hostvars, ['newer', 'rc']) | select | list | length > 0

  # etcdinit does not start with a GODEBUG setting that Go has removed.
  - name: Check the cluster
    ansible.builtin.shell: |
      {{ as_etcd }} "GODEBUG=$(sed -zn 's/^GODEBUG=//p' /proc/{{ member.pid }}/environ | tr -d '\0')" etcdinit members -o json
    register: members
    changed_when: false
    check_mode: false
  - name: Check that the run includes every member
    ansible.builtin.assert:
      that:
      - reports | map(attribute='clusterID') | unique | list | length == 1
      - reports[0].voters == surveys | map(attribute='invocation') | unique | list | length == ansible_play_hosts_all | length
      fail_msg: >-
        The run must include each of the {{ reports[0].voters }} members of one cluster once, but its hosts are
        {{ ansible_play_hosts_all | join(', ') }}. Correct the inventory or --limit.
      quiet: true
    vars:
      reports: "{{ ansible_play_hosts | map('extract', hostvars, ['members', 'stdout']) | map('from_json') | list }}"
      surveys: "{{ ansible_play_hosts | map('extract', hostvars, ['survey', 'stdout']) | map('from_yaml') | list }}"
    run_once: true

  - name: Create the snapshot directory
    ansible.builtin.command:
      cmd: install -d -o {{ member.user }} -m 0700 {{ etcdinit_location | quote }}
      creates: "{{ etcdinit_location }}"
    when: etcdinit_location is abs
    throttle: 1
  - name: Save a snapshot, unless nothing will restart and a recent one exists
    ansible.builtin.command: "{{ as_etcd }} etcdinit snapshot save --require-restorable --min-age {{ '0s' if any_pending else '24h' }} -o json"
    register: saved
    changed_when: saved.rc == 0 and (saved.stdout | from_json).action == 'saved'
    run_once: true
  - name: Check that the location is shared
    ansible.builtin.shell: |
      {{ as_etcd }} etcdinit snapshot list | grep -F -- {{ (saved.stdout | from_json).name | quote }} ||
        { echo "The location is not shared: this host does not see the snapshot of {{ ansible_play_hosts[0] }}." >&2; exit 1; }
    when: not ansible_check_mode
    changed_when: false

  - name: Create the marker file on a separate data volume
    ansible.builtin.copy: {content: "", dest: "{{ item }}/.etcd-volume", mode: "0644", force: false}
    loop: "{{ member.volumes }}"
    when: "'ETCDINIT_REQUIRE_MARK' in missing | map(attribute='key')"
  - name: Add the settings that neither etcdinit.env nor the unit has
    ansible.builtin.lineinfile: *setting
    loop: "{{ missing }}"
    diff: false # The file can contain secrets.
  - name: Run etcdinit's services as root, if etcd does
    ansible.builtin.copy: {src: root.conf, dest: /etc/systemd/system/etcdinit-.service.d/, mode: "0644", directory_mode: "0755", force: false}
    when: member.user == 'root'
  - name: Let the snapshot service write to a location outside /var/backups/etcd
    ansible.builtin.lineinfile: {path: /etc/systemd/system/etcdinit-snapshot.service.d/location.conf, line: "{{ item }}", create: true, mode: "0644"}
    loop: ["[Unit]", "RequiresMountsFor={{ etcdinit_location | quote }}", "[Service]", "ReadWritePaths=-{{ etcdinit_location | quote }}"]
    when: etcdinit_location is abs and not etcdinit_location.startswith('/var/backups/etcd/')
  - name: Enable the timers
    ansible.builtin.systemd: {name: "etcdinit-{{ item }}.timer", enabled: true, state: started, daemon_reload: true}
    loop: "{{ ['snapshot', 'defrag'] if etcdinit_defrag | default(true) | bool else ['snapshot'] }}"
  - name: Test the snapshot service
    ansible.builtin.command: systemctl start etcdinit-snapshot.service
    when: pending
  # The warning is the task's name, because Ansible shows a prompt only on a terminal.
  - name: With Patroni, abort now unless failsafe_mode is on, or a restart can demote the primary
    ansible.builtin.pause: {seconds: 10}
    when: any_pending and not ansible_check_mode

- name: Restart one member at a time
  hosts: *hosts
  become: true
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars: *vars
  tasks:
  - name: Announce the restart
    ansible.builtin.debug: {msg: "etcd {{ 'would restart' if ansible_check_mode else 'restarts' }} on {{ inventory_hostname }}"}
    when: pending
    changed_when: true
  - when: pending and not ansible_check_mode
    block:
    - name: Check the cluster again
      ansible.builtin.shell: &healthy |
        report=$({{ as_etcd }} etcdinit members) && echo "$report" | grep ' {{ ansible_play_hosts_all | length }} of {{ ansible_play_hosts_all | length }} voter' ||
          { echo "$report"; exit 1; }
      changed_when: false
    - name: Create the directory of the drop-in
      ansible.builtin.file: {path: "{{ drop_in_file | dirname }}", state: directory, mode: "0755"}
    - name: Install the drop-in
      ansible.builtin.copy: *drop_in
    # systemd reports the start time in whole seconds, and it must be later than the drop-in. That has no start timeout.
    - name: Restart etcd
      ansible.builtin.shell: |
        sleep 1 && systemctl daemon-reload && timeout 600 systemctl restart etcd ||
          { echo "etcd has not started. See journalctl -u etcd, repair this member, and run the playbook again." >&2; exit 1; }
    - name: Wait until all members are healthy voters
      ansible.builtin.shell: *healthy
      register: health
      until: health is success
      retries: 40
      delay: 3
      changed_when: false
  - name: Link the metrics into the directory of Debian's node_exporter
    ansible.builtin.shell: |
      cd /var/lib/prometheus/node-exporter || exit 0
      for name in etcdinit.prom snapshot.prom; do [ -L $name ] || ln -sv /var/lib/etcdinit/$name . || exit; done
    register: links
    changed_when: links.stdout != ''
