"""Tests one member's turn on real files. A stand-in answers for systemd and etcdinit."""

import json
import os
import signal
import time
from typing import Callable, Dict, List, Optional

from plugins.module_utils.etcdinit import cluster, detach, files, host, package, plan, service, turn
from support import Case, unit

HEALTHY = {"a": "same", "b": "same", "c": "same"}


class Turn(Case):
    def setUp(self) -> None:
        super().setUp()
        self.env_file, self.key = self.write("etcdinit.env", "old"), self.write("key")
        os.chmod(self.key, 0o400)
        self.patch(host, "ENV_FILE", self.env_file)
        self.patch(host, "attempt", self.attempt)
        self.patch(package, "is_installed", lambda _: True)
        self.patch(service, "show", lambda: unit(f"SubState={self.sub_state}"))
        self.patch(cluster, "member_id", lambda _: "a")
        self.unreachable: List[str] = []
        self.patch(cluster, "accepts_connections", lambda url: url not in self.unreachable)
        self.patch(time, "sleep", lambda _: None)
        self.patch(time, "monotonic", iter(range(0, 10000, 50)).__next__)
        self.addCleanup(signal.signal, signal.SIGTERM, signal.getsignal(signal.SIGTERM))

        self.sub_state: str = "running"
        self.log, self.snapshot_error = "", ""
        self.members: Optional[Dict[str, str]] = HEALTHY
        self.at_start_with_new_files: Callable[[], None] = lambda: None
        self.starts: List[str] = []  # the content of etcdinit.env at each start

    def attempt(self, *command: str, timeout: int = 0) -> host.Outcome:
        if command == ("systemctl", "restart", "etcd"):
            self.starts.append(host.read(self.env_file))
            self.sub_state = "running"
            if self.starts[-1] == "new":
                self.at_start_with_new_files()
            return host.Outcome("", "" if self.sub_state == "running" else "the job has failed")
        if "members" in command:
            if self.members is None:
                return host.Outcome("", "cannot ask")
            healthy = list(self.members.values()).count("same")
            rows = [{"id": name, "standing": state, "clientURLs": [name]} for name, state in self.members.items()]
            return host.Outcome(json.dumps({"healthy": healthy, "members": rows}), "" if healthy == 3 else "a problem")
        return host.Outcome(self.log, self.snapshot_error if "etcdinit-snapshot.service" in command else "")

    def take(self) -> None:
        writes: Dict[str, Optional[str]] = {self.env_file: "new", str(self.dir / "drop-in"): "new"}
        access = {self.key: files.Access(os.geteuid(), os.getegid(), 0o440)}
        turn.take(plan.Plan(unit(), "etcd", 3, [], "new", writes, access, needs_restart=True), "package")

    def contents(self) -> Dict[str, str]:
        return {path.name: f"{path.stat().st_mode:o} {path.read_text()}" for path in self.dir.iterdir()}

    def assert_rolls_back(self, message: str, starts: List[str]) -> None:
        before = self.contents()
        self.assertRaisesRegex(host.Failure, message, self.take)
        self.assertEqual(before, self.contents())
        self.assertEqual(starts, self.starts)

    def after_the_restart(self, name: str, value: object) -> None:
        self.at_start_with_new_files = lambda: setattr(self, name, value)

    def test_success(self) -> None:
        os.chmod(self.env_file, 0o600)
        self.take()
        self.assertEqual({"etcdinit.env": "100600 new", "drop-in": "100644 new", "key": "100440 "}, self.contents())
        self.assertEqual(["new"], self.starts)

    def test_failed_snapshot_service(self) -> None:
        self.snapshot_error = "the job has failed"
        self.assert_rolls_back("etcd was not restarted", [])

    def test_another_member_is_down_before_the_restart(self) -> None:
        self.members = {**HEALTHY, "c": "silent"}
        self.assert_rolls_back("The cluster is not healthy", [])

    def test_failed_start(self) -> None:
        self.after_the_restart("sub_state", "failed")
        self.log = 'ETCD_TOKEN=secret\netcdinit: the cause\n\nhint: the fix\n'
        self.assert_rolls_back(r"(?s)^etcd has not started .*the cause.*restarted with them", ["new", "old"])

    def test_this_member_is_unhealthy(self) -> None:
        self.after_the_restart("members", {**HEALTHY, "a": "silent"})
        self.assert_rolls_back("etcd has restarted with them", ["new", "old"])

    def test_only_this_host_reaches_its_member(self) -> None:
        self.after_the_restart("unreachable", ["a"])
        self.assert_rolls_back("(?s)advertised client URLs.*etcd has restarted with them", ["new", "old"])

    def test_a_host_behind_nat_never_reaches_its_own_url(self) -> None:
        self.unreachable = ["a"]
        self.take()

    def test_another_member_dies(self) -> None:
        self.after_the_restart("members", {**HEALTHY, "c": "silent"})
        self.assert_rolls_back("etcd keeps running", ["new"])

    def test_an_unhealthy_member_may_still_vote_beside_a_dead_one(self) -> None:
        self.after_the_restart("members", {**HEALTHY, "a": "silent", "c": "silent"})
        self.assert_rolls_back("etcd keeps running", ["new"])

    def test_a_failed_request_proves_nothing(self) -> None:
        self.after_the_restart("members", None)
        self.assert_rolls_back("etcd keeps running", ["new"])

    def test_bad_forecast_leaves_a_restart_pending(self) -> None:
        self.log = "if this disk is lost: replace this member; if all disks are lost: stop (20)\n"
        os.utime(self.env_file, (0, 0))
        started = int(time.time())
        self.assert_rolls_back(r"prevent a recovery \(if this disk", ["new"])
        self.assertGreater(int(os.stat(self.env_file).st_mtime), started)

    def test_shutdown_puts_the_files_back(self) -> None:
        self.at_start_with_new_files = lambda: signal.raise_signal(signal.SIGTERM)
        self.patch(detach, "syslog", type("Log", (), {"openlog": len, "syslog": len}))
        before = self.contents()
        self.assertRaisesRegex(host.Failure, "SIGTERM", detach.call, self.take)
        self.assertEqual(before, self.contents())

    def test_a_second_run_is_refused(self) -> None:
        self.patch(turn, "LOCK_FILE", str(self.dir / "lock"))
        with turn.lock():
            self.assertRaisesRegex(host.Failure, "Another run", turn.check_none_in_progress)
        turn.check_none_in_progress()


class Files(Case):
    def test_a_symlink_remains(self) -> None:
        target, link = self.write("target", "old"), self.dir / "link"
        link.symlink_to(target)
        changes = files.Transaction()
        changes.write(str(link), "new")
        changes.commit()
        self.assertTrue(link.is_symlink())
        self.assertEqual("new", host.read(target))

    def test_a_removal_is_undone(self) -> None:
        path, changes = self.write("file", "old"), files.Transaction()
        changes.write(path, None)
        self.assertFalse(os.path.exists(path))
        changes.undo()
        self.assertEqual(["file"], os.listdir(self.dir))
