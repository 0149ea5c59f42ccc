"""Tests on which hosts create.yaml may start etcd."""

import hashlib
import shutil

from plugins.module_utils.etcdinit import host, new_host
from support import Case, unit


class Data(Case):
    def setUp(self) -> None:
        super().setUp()
        self.patch(new_host, "USUAL_PARENT", str(self.dir / "lib/etcd"))
        self.inspection = host.Outcome('{"pristine": false}', "")
        self.patch(host, "attempt", lambda *_: self.inspection)

    def check(self) -> None:
        new_host.check_no_data(str(self.dir / "srv/data"), str(self.dir / "wal"))

    def test_a_bare_host_passes(self) -> None:
        self.write("srv/data/lost+found/1")
        self.write("srv/data/.etcdinit-seed-01/member/snap/db")
        self.check()

    def test_data_under_any_name_is_refused(self) -> None:
        for name in (
            "srv/data/member/snap/db",
            "srv/data/member.aside-1234/member/snap/db",
            "srv/data/etcdinit-before-rebirth-1f/snap/db",
            "srv/data.old/member/wal/0.wal",
            "lib/etcd/member/snap/db",
            "lib/etcd/away/member/snap/db",
            "wal/0.wal",
        ):
            with self.subTest(name), self.assertRaisesRegex(host.Failure, "contains a member's data"):
                self.write(name)
                self.check()
            shutil.rmtree(self.dir / name.partition("/")[0])

    def test_a_pending_seed_passes(self) -> None:
        self.write("srv/data/member/etcdinit-pending-1f")
        self.write("wal/0.wal")
        self.check()

    def test_a_seed_passes_only_if_etcd_is_known_not_to_have_run(self) -> None:
        self.write("srv/data/member/snap/db")
        self.inspection = host.Outcome("", "another process is using the directory")
        self.assertRaises(host.Failure, self.check)
        self.inspection = host.Outcome('{"pristine": true}', "")
        self.check()
        self.write("srv/data/member.aside-1234/member/snap/db")
        self.assertRaisesRegex(host.Failure, "member.aside", self.check)

    def test_marker(self) -> None:
        data_dir = str(self.dir / "volume/default")
        new_host.check_marker(data_dir, "")
        self.assertRaisesRegex(host.Failure, "is missing", new_host.check_marker, data_dir, ".test-volume")
        self.write("volume/.test-volume")
        new_host.check_marker(data_dir, ".test-volume")

    def test_secrets(self) -> None:
        paths = [self.write("root-password", "secret\r\n"), str(self.dir / "jwt.key")]
        new_host.check_secrets(paths, {"root-password": hashlib.sha256(b"secret").hexdigest()})
        for digests in ({"root-password": "other"}, {}):
            self.assertRaisesRegex(host.Failure, "no current copy", new_host.check_secrets, paths, digests)


class Start(Case):
    def test_only_a_temporary_failure_is_awaited(self) -> None:
        for has_failed, *lines in (
            (False, "ActiveState=activating", "SubState=start"),
            (False, "ActiveState=inactive", "SubState=dead", "Job=7"),
            (False, "ActiveState=activating", "SubState=auto-restart", "ExecMainStatus=30"),
            (True, "ActiveState=activating", "SubState=auto-restart", "ExecMainStatus=1"),
            (True, "ActiveState=failed", "SubState=failed", "Job="),
        ):
            self.assertEqual(has_failed, unit(*map(str, lines)).has_failed(), lines)
