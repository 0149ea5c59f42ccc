# alerts.sh: the manual's steps for alerts on an adopted cluster, with a real Prometheus. To be sourced by run.sh.
# shellcheck shell=bash
# shellcheck disable=SC2154 # run.sh and lab.sh share their variables

alerts_page=docs/install-systemd.md

# alert_command ALERT: the command with which its description ends. For kubeadm, one that reads the files that it names.
alert_command() {
	local description
	description=$(sed -n "/alert: $1\$/,/description:/s/.*description: \"\(.*\)\"/\1/p" deploy/monitoring/etcdinit.rules.yaml)
	if [ "$kind" = kubeadm ]; then
		echo "cat $(grep -o '/var/log/pods/[^ ]*\.log' <<<"$description") </dev/null"
	else
		echo "${description##*run: }"
	fi
}

# stop_member N, start_member N: stop or start its etcd. The start does not wait.
stop_member() { if [ "$kind" = kubeadm ]; then stop_pods "$1"; else sh_on "$1" 'systemctl stop etcd'; fi; }
start_member() {
	if [ "$kind" = kubeadm ]; then
		sh_on "$1" 'mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/'
	else
		sh_on "$1" 'systemctl start --no-block etcd'
	fi
}

# open_metrics_port N FILE: put the page's URL into this file of etcd's settings, and restart the member.
open_metrics_port() {
	local url
	url=$(grep -om 1 '`http://[0.]*:2381`' $alerts_page | tr -d '`')
	if [ "$kind" = kubeadm ]; then
		rewritten "$1" sh_on "$1" "sed 's|http://127.0.0.1:2381|$url|' $2 >/srv/etcd.new; mv /srv/etcd.new $2"
	elif [ "$kind" = autobase ]; then # Its playbook rewrites that file.
		on_page "Environment=ETCD_LISTEN_METRICS_URLS=$url"
		sh_on "$1" "printf '[Service]\nEnvironment=ETCD_LISTEN_METRICS_URLS=$url\n' >/etc/systemd/system/etcd.service.d/override.conf
			systemctl daemon-reload; systemctl restart etcd"
		healthy
	else
		sh_on "$1" "echo ETCD_LISTEN_METRICS_URLS=$url >>$2; systemctl restart etcd"
		healthy
	fi
}

# set_up_alerts FILE: the page's steps, in an order that lets its check fail for a closed port and for a missing file.
set_up_alerts() {
	local n last=${machines[2]} check
	check=$(block $alerts_page scraped)
	install_node_exporter
	sh_every "$(block $alerts_page metrics)"
	scrape_settings scrape-addresses | sed "s/192\.0\.2\.1/192.0.2.${last%3}/g" | start_prometheus
	until_ok 90 "the metrics of etcdinit" gives 'count(etcdinit_member)' 3
	until_ok 60 "the alert for the closed ports" gives 'count(ALERTS{alertname="EtcdinitMemberDown"})' 3
	refused "${machines[0]}" "$check"

	for n in "${machines[@]}"; do open_metrics_port "$n" "$1"; done
	until_ok 60 "the check of the metrics" all_scraped
	saw '{} => 3 @['

	sh_on "$last" 'mv /var/lib/etcdinit/etcdinit.prom /srv/'
	until_ok 60 "the end of one member's metrics" gives 'count(etcdinit_member)' 2
	refused "${machines[0]}" "$check"
	sh_on "$last" 'mv /srv/etcdinit.prom /var/lib/etcdinit/'
	until_ok 60 "the check of the metrics" all_scraped
}

# alerts FILE: a healthy cluster raises no alert, and a member with a damaged database raises EtcdinitRefuses.
alerts() {
	local n=${machines[1]} database
	set_up_alerts "$1"
	until_ok 60 "the end of all alerts" no_alerts

	database=$(on "$n" find /var/lib/etcd -path '*/member/snap/db')
	stop_member "$n"
	sh_on "$n" "cp $database /srv/db; truncate -s 8192 $database"
	start_member "$n"
	until_ok 120 "the alert for the refused member" \
		gives "ALERTS{alertname='EtcdinitRefuses', alertstate='firing', instance='192.0.2.$n:9100'}" 1
	until_ok 30 "the cause, by the alert's command" on "$n" sh -c "$(alert_command EtcdinitRefuses) | grep 'etcdinit: .*damaged'"

	stop_member "$n"
	sh_on "$n" "cp /srv/db $database"
	start_member "$n"
	healthy
	until_ok 60 "the end of all alerts" no_alerts
	stop_monitoring
	step "$kind: no alert while the cluster is healthy, and EtcdinitRefuses for a damaged database"
}
