"""The state of etcd.service."""

import calendar
import contextlib
import glob
import os
import re
import time
from typing import Dict, List

from . import host


class Service:
    """etcd.service at one moment, according to the output of systemctl show."""

    def __init__(self, shown: str) -> None:
        self.unit = dict(re.findall(r"(?m)^(\w+)=(.*)", shown))
        self.exists = self.unit.get("LoadState") != "not-found"
        self.running = self.unit.get("SubState") == "running"
        self.pid = self.unit.get("MainPID", "0")
        self.user = self.unit.get("User") or "root"
        self.invocation_id = self.unit.get("InvocationID", "")
        self.command = " ".join(re.findall(r"(?m)^ExecStart=.*argv\[\]=(.*) ; ignore_errors", shown))
        self.other_drop_ins = [path for path in self.unit.get("DropInPaths", "").split() if path != host.DROP_IN]
        self.environment_files = re.findall(r"(?m)^EnvironmentFiles=(.*) \(ignore_errors", shown)

    def has_failed(self) -> bool:
        """Report whether a start has ended, and not with one of etcdinit's temporary failures."""
        if self.unit["SubState"] == "auto-restart":
            return not 30 <= int(self.unit["ExecMainStatus"]) <= 34
        return self.unit["ActiveState"] in ("failed", "inactive") and not self.unit.get("Job")

    def variables(self) -> Dict[str, str]:
        """Return the variables that the unit will have at its next start."""
        files = [path for pattern in self.environment_files for path in sorted(glob.glob(pattern))]
        return host.assignments("\n".join([*self.unit.get("Environment", "").split(), *map(host.read, files)]))

    def process_variables(self) -> Dict[str, str]:
        return host.assignments(host.read(f"/proc/{self.pid}/environ").replace("\0", "\n"))

    def process_groups(self) -> List[int]:
        lines = re.findall(r"(?m)^(?:Gid|Groups):(.*)", host.read(f"/proc/{self.pid}/status"))
        return [int(gid) for line in lines for gid in line.split()]

    def open_files(self) -> List[str]:
        paths = []
        for link in glob.glob(f"/proc/{self.pid}/fd/*"):
            with contextlib.suppress(FileNotFoundError):  # A connection may have closed since the listing.
                paths.append(os.readlink(link))
        return paths

    def started_before_change_of(self, *paths: str) -> bool:
        """Report whether etcdinit or one of these files is missing, or has changed since etcd started."""
        without_weekday = self.unit["ExecMainStartTimestamp"].partition(" ")[2]  # Python would expect the locale's.
        started = calendar.timegm(time.strptime(without_weekday, "%Y-%m-%d %H:%M:%S UTC"))
        try:  # A package gives its files the time of its build, so the program's st_mtime says nothing.
            changed = max(os.stat(host.PROGRAM).st_ctime, *(os.stat(path).st_mtime for path in paths))
        except FileNotFoundError:
            return True
        return int(changed) > started

    def log(self) -> str:
        """Return the log of the latest start. It must not be printed whole, because etcd logs its variables."""
        host.attempt("journalctl", "--sync")
        return host.attempt("journalctl", "--output=cat", f"_SYSTEMD_INVOCATION_ID={self.invocation_id}").stdout

    def start_error(self) -> str:
        """Return the message with which etcdinit has refused the latest start, or where to find etcd's own."""
        refusal = re.search(r"(?ms)^etcdinit: .*", self.log())
        return refusal.group().strip() if refusal else "journalctl -u etcd shows the cause."


def show() -> Service:
    return Service(host.run("systemctl", "show", "--all", "etcd"))
