"""What etcdinit reports about the cluster."""

import json
import re
import socket
import time
import urllib.parse
from typing import Any, Dict, List, Mapping, Optional, Set

from . import host
from .service import Service


class Client:
    """Runs etcdinit as etcd's unit does."""

    def __init__(self, user: str, size: int, variables: Mapping[str, str]) -> None:
        self.size = size
        # etcdinit reaches this host's member through a local address, so it does not test that member's client URLs.
        # Behind NAT, a host may never reach them, so only the members in this set must accept connections there.
        self.were_reachable: Set[str] = set()
        # etcdinit does not start with a GODEBUG setting that Go has removed.
        godebug = f"GODEBUG={variables.get('GODEBUG', '')}"
        self.command = ("runuser", "-u", user, "--", "env", godebug, host.PROGRAM)

    def attempt(self, *arguments: str, timeout: int = 120) -> host.Outcome:
        return host.attempt(*self.command, *arguments, "--output=json", timeout=timeout)

    def problem(self) -> str:
        """Return nothing if all members are healthy voters."""
        members = self.attempt("members")
        if members.error:
            return members.error
        report = json.loads(members.stdout)
        # The status is also 0 between the removal and the addition of a replaced member.
        if report["healthy"] != self.size:
            return f"It has {report['healthy']} healthy voters, not {self.size}."
        unhealthy = self.unhealthy(report)
        if unhealthy:
            return f"The member {unhealthy[0]} no longer accepts connections at its advertised client URLs."
        return ""

    def unhealthy(self, report: Dict[str, Any]) -> List[str]:
        """Return the IDs of the members that have a problem, and remember which ones are reachable."""
        ids = []
        for row in report.get("members") or []:
            if row["standing"] == "same" and any(map(accepts_connections, row.get("clientURLs", []))):
                self.were_reachable.add(row["id"])
            elif row["standing"] != "same" or row["id"] in self.were_reachable:
                ids.append(row.get("id", ""))
        return ids

    def wait_until_healthy(self, seconds: int = 120) -> None:
        deadline = time.monotonic() + seconds
        while True:
            problem = self.problem()
            if not problem:
                return
            if time.monotonic() > deadline:
                raise host.Failure(f"The cluster is not healthy. {problem}")
            time.sleep(1)

    def is_the_only_unhealthy_member(self, etcd: Service) -> bool:
        """A failed request proves nothing about the other members, so each must be known to be healthy."""
        report = json.loads(self.attempt("members").stdout or "{}")
        if not report.get("healthy"):
            return self.size == 1
        return len(report["members"]) == self.size and self.unhealthy(report) == [member_id(etcd)]


def accepts_connections(url: str) -> bool:
    try:
        parts = urllib.parse.urlsplit(url)
        socket.create_connection((parts.hostname, parts.port or 0), timeout=5).close()
    except (OSError, ValueError):
        return False
    return True


def member_id(etcd: Service) -> Optional[str]:
    """Return the ID that etcdinit has recorded at the latest start, if it is known."""
    metrics = host.read(etcd.process_variables().get("ETCDINIT_METRICS_FILE", ""))
    label = re.search(r'(?m)^etcdinit_member\{.*\bmember_id="(\w+)"', metrics)
    return label.group(1) if label else None
