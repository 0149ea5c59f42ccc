"""What etcdinit reports about the cluster."""

import json
import re
import time
from typing import Mapping

from . import host
from .service import Service


class Client:
    """Runs etcdinit as etcd's unit does."""

    def __init__(self, user: str, size: int, variables: Mapping[str, str]) -> None:
        self.size = size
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
        # The status is also 0 between the removal and the addition of a replaced member.
        healthy = json.loads(members.stdout)["healthy"]
        return "" if healthy == self.size else f"It has {healthy} healthy voters, not {self.size}."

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
        if report.get("healthy", 0) != self.size - 1:
            return False
        unhealthy = [row.get("id") for row in report.get("members") or [] if row["standing"] != "same"]
        return self.size == 1 or unhealthy == [member_id(etcd)]


def member_id(etcd: Service) -> str:
    """Return the ID that etcdinit has recorded at the latest start, or nothing."""
    metrics = host.read(etcd.process_variables().get("ETCDINIT_METRICS_FILE", ""))
    label = re.search(r'(?m)^etcdinit_member\{.*\bmember_id="(\w+)"', metrics)
    return label.group(1) if label else ""
