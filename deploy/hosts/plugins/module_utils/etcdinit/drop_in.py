"""The drop-in that puts etcdinit in front of an etcd that another tool has installed."""

import os
import re
import shlex
from typing import List, Optional

from . import host
from .service import Service

METRICS_SETTING = "Environment=ETCD_LISTEN_METRICS_URLS="


def etcd_command(packaged: str) -> List[str]:
    return packaged.partition(" exec -- ")[2].splitlines()[0].split()


def check_command(etcd: Service, packaged: str) -> None:
    """The drop-in replaces ExecStart=, so it must start etcd in the same way, and no other may replace it again."""
    wanted, command = " ".join(etcd_command(packaged)), etcd.command
    for prefix in (f"{host.PROGRAM} exec -- ", "/bin/bash -c GOMAXPROCS=$(nproc) "):
        if command.startswith(prefix):
            command = command[len(prefix):]
    if wanted not in (command, f"{command} $DAEMON_ARGS"):
        raise host.Failure(
            f"ExecStart= of etcd.service is not {wanted}, so check etcdinit_kind or follow the steps by hand."
        )
    for path in etcd.other_drop_ins:
        is_read_later = os.path.basename(path) > os.path.basename(host.DROP_IN)
        if is_read_later and "ExecStart" in host.assignments(host.read(path)):
            raise host.Failure(f"ExecStart= in {path} would override the drop-in.")


def choose_metrics_url(etcd: Service, given: Optional[str], old: str) -> str:
    """Return the URL for the drop-in. etcd's environment files need no check, because they override it."""
    files = [f"/proc/{etcd.pid}/cmdline", etcd.unit["FragmentPath"], *etcd.other_drop_ins]
    if any(re.search(r"(?im)^[^#\n]*listen.metrics.urls", host.read(path)) for path in files):
        return ""
    if given is not None:
        return given
    earlier = re.search(rf"(?m)^{METRICS_SETTING}(\S*)", old)
    return earlier.group(1) if earlier else ""


def build(packaged: str, metrics_url: str, directories: List[str]) -> str:
    lines = packaged.splitlines()
    if metrics_url:
        lines.append(METRICS_SETTING + metrics_url)
    for directory in directories:
        if f"RequiresMountsFor={directory}" not in lines:
            lines += ["[Unit]", f"RequiresMountsFor={shlex.quote(directory).replace('%', '%%')}"]
    return "\n".join(lines) + "\n"


def check_no_own_lines(old: str, known: str) -> None:
    """The message has only the lines' numbers, because they may contain secrets."""
    numbers = [
        str(number)
        for number, line in enumerate(old.splitlines(), 1)
        if line not in known.splitlines() and not re.fullmatch(rf"|#.*|{METRICS_SETTING}\S*", line)
    ]
    if numbers:
        raise host.Failure(f"{host.DROP_IN} has your own lines ({' '.join(numbers)}), which belong in another drop-in.")
