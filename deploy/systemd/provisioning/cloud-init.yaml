#cloud-config
# The user data of a member. Put your domain into DOMAIN.
# downloads.example.org stands for a server of yours with the package that you built.
runcmd:
- [sh, -ec, 'cd "$(mktemp -d)"; curl -fsSLO https://downloads.example.org/etcdinit.deb; dpkg -i etcdinit.deb']
- [sh, -ec, 'DOMAIN=example.org; sed "s/example.org/$DOMAIN/" /usr/share/etcdinit/examples/config-file/etcd.yaml >/etc/etcd/etcd.yaml']
- [sh, -ec, 'curl -fsSL https://github.com/etcd-io/etcd/releases/download/v3.7.5/etcd-v3.7.5-linux-amd64.tar.gz | tar -xz --no-same-owner -C /usr/bin --strip-components=1 --wildcards "*/etcd" "*/etcdctl"']
- [install, -D, -m, "0644", /usr/share/etcdinit/examples/exec/etcd.service, /etc/systemd/system/etcd.service]
- [systemctl, daemon-reload]
- [systemctl, enable, --now, --no-block, etcd]
