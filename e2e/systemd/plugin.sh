# plugin.sh: "Run a plugin under systemd" in plugins/README.md, with plugins in Node.js and Java. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # run.sh and lab.sh share their variables

plugin_page=plugins/README.md

# plugin_units: three machines run the example unit, the config-file drop-in and the oneshot service.
plugin_units() {
	local base_root=$dir/plugin-base machines=(91 92 93) archive n
	archive=$(dirname "$root_archive")/plugin-root-$debian.tar
	lab_root "$archive" nodejs,default-jre-headless
	mkdir "$base_root"
	tar -C "$base_root" -xpf "$archive"
	start_machines
	install_etcd
	install_package
	plugin_files
	sh_on 91 'cp cmdb.js cmdb; install -m 0644 /usr/share/etcdinit/examples/exec/etcd.service /etc/systemd/system/'
	sh_on 92 "cp cmdb.java.sh cmdb; $(drop_in_commands config-file)"
	sh_on 93 "cp cmdb.js cmdb; install -m 0644 /usr/share/etcdinit/examples/config-file/etcd.service /etc/systemd/system/
		$(block "$readme" oneshot | sed 's/ && systemctl enable --now etcd$//')"
	every install -m 0644 /usr/share/etcdinit/examples/config-file/etcd.yaml /etc/etcd/etcd.yaml

	set_up install-plugin $plugin_page
	set_up protect-settings $plugin_page
	for n in "${machines[@]}"; do
		sed -n '/<!-- run: plugin-settings -->/,/```$/s/^ *\([A-Z_]*=\)/\1/p' $plugin_page >>"$dir/$n/tree$settings"
		! on "$n" runuser -u nobody -- cat "$settings" >/dev/null 2>&1 || fail "any user can read the plugin's token"
		on "$n" sh -ec "$(block "$plugin_page" discover)" >"$dir/last" 2>&1 || { cat "$dir/last" >&2; fail "discovery fails on machine $n"; }
		grep -q "^\* .* 192.0.2.$n " "$dir/last" || { cat "$dir/last" >&2; fail "discover does not mark machine $n"; }
	done

	every sh -ec 'systemctl daemon-reload; systemctl start --no-block etcd'
	until_ok 120 "the crash of Node.js" plugin_journal_shows 91 'killed by signal trace/breakpoint trap'
	until_ok 120 "the crash of Java" plugin_journal_shows 92 'Error occurred during initialization of VM'
	until_ok 120 "the crash of Node.js in etcdinit.service" plugin_journal_shows 93 'killed by signal trace/breakpoint trap'
	every sh -c 'systemctl stop etcd etcdinit; systemctl reset-failed'
	step "plugins in Node.js and Java work in a shell, and crash in the sandbox"

	set_up allow-jit $plugin_page
	set_up start $plugin_page
	until_ok 60 "a healthy cluster" on 91 sh -ec "$(block "$plugin_page" members)"
	grep -q '3 of 3 voters are healthy$' "$dir/last" || { cat "$dir/last" >&2; fail "members does not print the page's line"; }
	sh_on 91 'systemctl start etcdinit-defrag'
	for n in "${machines[@]}"; do
		on "$n" journalctl -u etcd -u etcdinit -u etcdinit-defrag --no-pager >"$dir/journal-$n"
		! grep -F replace-with-your-token "$dir/journal-$n" || fail "the journal contains the plugin's token"
	done
	grep -qF 'cmdb was called' <(on 91 journalctl -u etcdinit-defrag --no-pager) || fail "the plugin does not run in etcdinit's services"
	every systemctl stop etcd
	step "with the page's drop-ins, both plugins boot a cluster"
}

# plugin_journal_shows N TEXT: the output of the page's journalctl command contains the text.
plugin_journal_shows() {
	on "$1" sh -ec "$(block "$plugin_page" journal)" | tee "$dir/journal-$1" /dev/stderr | grep -F -- "$2"
}

# plugin_files: put the plugins into each machine's current directory. They fail without the page's token, and log
# the token so that the test can see it masked.
plugin_files() {
	local n tree
	local answer='{"version":1,"peers":[{"host":"192.0.2.91"},{"host":"192.0.2.92"},{"host":"192.0.2.93"}]}'
	local info='{"version":1,"info":{"name":"cmdb","version":"1","contractVersions":[1]}}'
	for n in "${machines[@]}"; do
		tree=$dir/$n/tree
		cat >"$tree/srv/etcdinit/cmdb.js" <<-END
			#!/usr/bin/node
			const request = JSON.parse(require('fs').readFileSync(0, 'utf8'));
			if (process.env.CMDB_TOKEN !== 'replace-with-your-token') process.exit(1);
			console.error('cmdb was called with ' + process.env.CMDB_TOKEN);
			console.log(request.verb === 'info' ? '$info' : '$answer');
		END
		printf '%s\n' '#!/bin/sh' 'exec /usr/bin/java /opt/Cmdb.java' >"$tree/srv/etcdinit/cmdb.java.sh"
		cat >"$tree/opt/Cmdb.java" <<-END
			class Cmdb {
			  public static void main(String[] args) throws Exception {
			    String request = new String(System.in.readAllBytes());
			    if (!"replace-with-your-token".equals(System.getenv("CMDB_TOKEN"))) System.exit(1);
			    System.out.println(request.contains("\"info\"") ? "${info//\"/\\\"}" : "${answer//\"/\\\"}");
			  }
			}
		END
		chmod 0644 "$tree/opt/Cmdb.java"
	done
}
