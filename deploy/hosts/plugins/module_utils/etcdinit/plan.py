"""What the role must change on a host. Making a plan changes nothing, and fails if the changes would do harm."""

import json
import os
import pwd
import re
import shlex
from typing import Dict, List, NamedTuple, Optional

from . import cluster, config, drop_in, files, host, new_host, service, settings

OWN_COMMAND = f"{host.PROGRAM} exec -- /usr/bin/etcd --config-file {host.CONFIG_FILE}"
ROOT_DROP_IN = "/etc/systemd/system/etcdinit-.service.d/root.conf"
LOCATION_DROP_IN = "/etc/systemd/system/etcdinit-snapshot.service.d/location.conf"
TLS_FILES = [f"{host.CONFIG_DIR}/tls/{name}" for name in ("ca.crt", "tls.crt", "tls.key", "jwt.key")]


class Request(NamedTuple):
    """What the user wants. The role's variable etcdinit_request sets each field."""

    kind: str
    location: str
    metrics_url: Optional[str]  # None keeps the URL of an earlier run.
    settings: Dict[str, object]
    hosts: List[str]
    drop_in: str  # the packaged drop-in, except for the kind systemd
    root_drop_in: str
    config: Dict[str, str]  # for the kind systemd, the text of etcd.yaml, with its data_dir and wal_dir
    creating: bool  # whether the playbook is create.yaml
    secrets: Dict[str, str]  # for create.yaml, the SHA-256 of each file in etcdinit_secrets


class Plan(NamedTuple):
    etcd: service.Service
    user: str
    size: int
    volumes: List[str]  # the mount points of the data
    env_file: str  # the wanted text, even if it does not change
    writes: Dict[str, Optional[str]]  # the files that change, in order. None removes a file.
    access: Dict[str, files.Access]  # the files whose owner or mode changes
    needs_restart: bool

    def client(self) -> cluster.Client:
        variables = {**self.etcd.process_variables(), **host.assignments(self.env_file)}
        return cluster.Client(self.user, self.size, variables)


def parse(text: str) -> Request:
    return Request(**json.loads(text))


def make(request: Request) -> Plan:
    etcd = service.show()
    if request.kind == "systemd" and etcd.exists and etcd.command != OWN_COMMAND:
        raise host.Failure(
            f"This host has another etcd ({etcd.unit.get('FragmentPath')}), so adopt it with its own etcdinit_kind, "
            "or remove it if it has no data that you need."
        )
    if etcd.running:
        return for_member(request, etcd)
    if request.creating:
        return for_new_host(request, etcd)
    raise host.Failure("The cluster is not healthy: etcd.service is not running.")


def for_member(request: Request, etcd: service.Service) -> Plan:
    if request.kind != "systemd":
        drop_in.check_command(etcd, request.drop_in)
    check_user(etcd)
    directories = data_directories(etcd.open_files())
    volumes = sorted({host.mount_point(directory) for directory in directories})
    if request.creating:
        new_host.check_secrets([*TLS_FILES, host.PASSWORD_FILE], request.secrets)

    defaults = {"ETCDINIT_RESTORE_SNAPSHOT": "manual://"}
    if "/" not in volumes:
        defaults["ETCDINIT_REQUIRE_MARK"] = settings.MARKER
    env_file = build_env_file(request, defaults, etcd.variables(), os.path.exists(host.PASSWORD_FILE))

    if request.kind == "systemd":  # The unit already runs etcdinit.
        program, metrics_url = "/usr/bin/etcd", request.metrics_url or ""
        etcd_files = {host.ENV_FILE: env_file, host.CONFIG_FILE: build_config(request)}
        runs_etcdinit = True
    else:
        old = host.read(host.DROP_IN)
        program = drop_in.etcd_command(request.drop_in)[0]
        metrics_url = drop_in.choose_metrics_url(etcd, request.metrics_url, old)
        new = drop_in.build(request.drop_in, metrics_url, directories)
        drop_in.check_no_own_lines(old, new + host.read(f"/usr/share/etcdinit/hosts/{request.kind}.conf"))
        etcd_files = {host.ENV_FILE: env_file, host.DROP_IN: new}
        runs_etcdinit = "ETCDINIT_METRICS_FILE" in etcd.process_variables()  # The drop-in sets this.
    check_version(version_output(etcd, program))
    check_port(metrics_url, etcd.pid)

    wanted: Dict[str, Optional[str]] = {}
    if adds_marker(env_file, host.read(host.ENV_FILE)) and "ETCDINIT_REQUIRE_MARK" not in request.settings:
        markers = [os.path.join(volume, settings.MARKER) for volume in volumes]
        wanted.update({marker: "" for marker in markers if not os.path.exists(marker)})
    if etcd.user == "root" and not os.path.exists(ROOT_DROP_IN):
        wanted[ROOT_DROP_IN] = request.root_drop_in
    wanted[LOCATION_DROP_IN] = build_location_drop_in(request.location)
    wanted.update(etcd_files)
    writes = changed(wanted)

    # Unlike a handler, the files' times still show a pending restart after a run has failed or was interrupted.
    is_current = runs_etcdinit and not etcd.started_before_change_of(*etcd_files)
    needs_restart = not is_current or any(path in writes for path in etcd_files)
    return Plan(etcd, etcd.user, len(request.hosts), volumes, env_file, writes, access_changes(), needs_restart)


def for_new_host(request: Request, etcd: service.Service) -> Plan:
    """The defaults lack manual://, which prevents a first boot, and the marker file, which needs a running member."""
    data_dir, wal_dir = request.config["data_dir"], request.config["wal_dir"]
    new_host.check_no_data(data_dir, wal_dir)
    new_host.check_secrets([host.PASSWORD_FILE], request.secrets)
    env_file = build_env_file(request, {}, etcd.variables(), "root-password" in request.secrets)
    variables = {**etcd.variables(), **host.assignments(env_file)}
    new_host.check_marker(data_dir, variables.get("ETCDINIT_REQUIRE_MARK", ""))
    check_port(request.metrics_url or "", etcd.pid)
    volumes = sorted({host.mount_point(path) for path in (data_dir, wal_dir) if path})
    # The location comes first, because without it a start does not look for an earlier cluster's snapshots.
    writes = changed({host.ENV_FILE: env_file, host.CONFIG_FILE: build_config(request)})
    return Plan(etcd, "etcd", len(request.hosts), volumes, env_file, writes, access_changes(), needs_restart=True)


def build_env_file(request: Request, defaults: Dict[str, str], variables: Dict[str, str], has_password: bool) -> str:
    old, given = host.read(host.ENV_FILE), settings.as_text(request.settings)
    current_location = host.assignments(old).get("SNAPSHOT_LOCATION", "")
    check_location(request.location, current_location)
    if not current_location:
        given = {"SNAPSHOT_LOCATION": request.location, **given}
    defaults = {"ETCDINIT_IF_RUNNING": "replace", **defaults}
    if request.kind == "systemd":
        given = {"ETCDINIT_SIZE": str(len(request.hosts)), **given}
        if has_password and "ETCDINIT_PASSWORD" not in {*variables, *given}:
            defaults["ETCDINIT_PASSWORD_FILE"] = host.PASSWORD_FILE
    return settings.merge(old, {**settings.missing(defaults, old, variables), **given})


def build_config(request: Request) -> str:
    return config.with_metrics_url(request.config["text"], request.metrics_url, host.read(host.CONFIG_FILE))


def adds_marker(new_env_file: str, old_env_file: str) -> bool:
    return "ETCDINIT_REQUIRE_MARK" in host.assignments(new_env_file).keys() - host.assignments(old_env_file).keys()


def build_location_drop_in(location: str) -> Optional[str]:
    """The snapshot service can write only to /var/backups/etcd, unless this drop-in exists."""
    if location.startswith(("s3://", "/var/backups/etcd/")):
        return None
    return "[Unit]\nRequiresMountsFor={0}\n[Service]\nReadWritePaths=-{0}\n".format(shlex.quote(location))


def changed(wanted: Dict[str, Optional[str]]) -> Dict[str, Optional[str]]:
    return {path: text for path, text in wanted.items() if text != (host.read(path) if os.path.exists(path) else None)}


def access_changes() -> Dict[str, files.Access]:
    changes, env_file = files.access_changes(host.CONFIG_DIR), os.path.realpath(host.ENV_FILE)
    private = files.default_access(host.ENV_FILE)
    if os.path.exists(env_file) and files.access_of(os.stat(env_file)) != private:
        changes[env_file] = private
    return changes


def check_user(etcd: service.Service) -> None:
    """Root becomes the owner of etcd's keys. The running etcd and the next one must read them through the group."""
    if etcd.user == "root":
        return
    if etcd.user != "etcd":
        raise host.Failure(f"etcd runs as {etcd.user}, so follow the steps by hand.")
    gid = files.etcd_gid()
    if gid == 0 or gid not in os.getgrouplist("etcd", pwd.getpwnam("etcd").pw_gid) or gid not in etcd.process_groups():
        raise host.Failure(
            "etcd does not run in the group etcd, so add its user to that group, and restart one member at a time."
        )


def version_output(etcd: service.Service, program: str) -> str:
    """On some architectures, such as 3.4 on arm64, etcd exits at once without this variable."""
    variable = f"ETCD_UNSUPPORTED_ARCH={etcd.process_variables().get('ETCD_UNSUPPORTED_ARCH', '')}"
    return host.run("runuser", "-u", etcd.user, "--", "env", "-i", variable, program, "--version")


def check_version(output: str) -> None:
    version = re.search(r"etcd Version: (\d+)\.(\d+)", output)
    if not version or (int(version.group(1)), int(version.group(2))) < (3, 4):
        raise host.Failure("etcdinit needs etcd 3.4 or later, which etcd --version does not report.")


def data_directories(open_files: List[str]) -> List[str]:
    """Return the resolved data-dir and wal-dir."""
    matches = [re.fullmatch(r"(.*?)(/member/snap/db|(/member/wal)?/[^/]*\.wal)", path) for path in open_files]
    directories = sorted({match.group(1) for match in matches if match})
    if not directories:
        raise host.Failure("The main process of etcd.service has no open database, so follow the steps by hand.")
    return directories


def check_port(metrics_url: str, etcd_pid: str) -> None:
    if not metrics_url:
        return
    port = metrics_url.rpartition(":")[2]
    listeners = host.run("ss", "--no-header", "--numeric", "--listening", "--tcp", "--processes", f"sport = :{port}")
    if any(f"pid={etcd_pid}," not in listener for listener in listeners.splitlines()):
        raise host.Failure(f"Port {port} is in use, so choose another in etcdinit_metrics_url.")


def check_location(location: str, current: str) -> None:
    if current and current.rstrip("/") != location.rstrip("/"):
        raise host.Failure(
            f"{host.ENV_FILE} has another SNAPSHOT_LOCATION, so use that one, or delete the line to move the backups."
        )
    if location.startswith("s3://"):
        return
    directory = location if os.path.exists(location) else os.path.dirname(location.rstrip("/"))
    if not os.path.exists(directory) or host.mount_point(directory) == "/":
        raise host.Failure(f"The location is not shared: {directory} is not on a mounted volume.")
