"""Helpers for the tests of deploy/hosts that need no host. The scripts in e2e/hosts test the playbooks on real ones."""

import pathlib
import tempfile
import unittest
from typing import Any
from unittest import mock

from plugins.module_utils.etcdinit import service

HOSTS = pathlib.Path(__file__).resolve().parent.parent / "hosts"
UNIT = """\
SubState=running
MainPID=0
User=etcd
InvocationID=1f
ExecStart={ path=/usr/bin/etcd ; argv[]=COMMAND ; ignore_errors=no ; pid=70 }
ExecMainStartTimestamp=Sun 2027-01-10 08:00:00 UTC
FragmentPath=/nonexistent
"""


def unit(*lines: str, command: str = "/usr/bin/etcd") -> service.Service:
    """Return a running etcd.service, for which systemctl show also prints these lines."""
    return service.Service(UNIT.replace("COMMAND", command) + "\n".join(lines))


class Case(unittest.TestCase):
    """A test with a temporary directory."""

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(suffix=" with a space")
        self.addCleanup(directory.cleanup)
        self.dir = pathlib.Path(directory.name).resolve()

    def write(self, name: str, text: str = "") -> str:
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text.encode())
        return str(path)

    def patch(self, target: object, name: str, value: Any) -> None:
        patcher = mock.patch.object(target, name, value)
        patcher.start()
        self.addCleanup(patcher.stop)
