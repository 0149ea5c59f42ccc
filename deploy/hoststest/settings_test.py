"""Tests what the role writes to etcdinit.env, etcd.yaml and the drop-in."""

from typing import Dict

from plugins.module_utils.etcdinit import config, drop_in, host, plan, settings
from support import HOSTS, Case, unit

AUTOBASE, DEBIAN = (HOSTS / "autobase.conf").read_text(), (HOSTS / "debian.conf").read_text()


class EnvFile(Case):
    def missing(self, environment: str = "", environment_file: str = "") -> Dict[str, str]:
        """Return the defaults that the role adds beside this unit. A wildcard names its environment file."""
        self.write("etcd-own", environment_file)
        etcd = unit(f"Environment={environment}", f"EnvironmentFiles={self.dir}/etcd-* (ignore_errors=no)")
        defaults = {"ETCDINIT_IF_RUNNING": "replace", "ETCDINIT_REQUIRE_MARK": settings.MARKER}
        return settings.missing(defaults, "", etcd.variables())

    def test_a_setting_of_the_unit_is_not_overridden(self) -> None:
        self.assertIn("ETCDINIT_IF_RUNNING", self.missing(environment_file="#ETCDINIT_IF_RUNNING=join"))
        self.assertNotIn("ETCDINIT_IF_RUNNING", self.missing(environment_file=" ETCDINIT_IF_RUNNING = join"))
        self.assertNotIn("ETCDINIT_IF_RUNNING", self.missing(environment="A=1 ETCDINIT_IF_RUNNING=join"))

    def test_only_the_default_marker_is_repeated(self) -> None:
        self.assertIn("ETCDINIT_REQUIRE_MARK", self.missing(environment_file="ETCDINIT_REQUIRE_MARK='.etcd-volume'"))
        self.assertNotIn("ETCDINIT_REQUIRE_MARK", self.missing(environment="ETCDINIT_REQUIRE_MARK=.etcd-volume-1"))

    def test_only_text_and_integers_are_values(self) -> None:
        self.assertEqual({"A": "off", "B": "72", "C": ""}, settings.as_text({"A": "off", "B": 72, "C": ""}))
        for value in (False, 1.10, None, ["secret"], {"a": "secret"}, "two\nsecret lines"):
            with self.assertRaisesRegex(host.Failure, "NAME in etcdinit_settings") as caught:
                settings.as_text({"NAME": value})
            self.assertNotIn("secret", str(caught.exception))

    def test_only_variables_are_names(self) -> None:
        for name in ("SNAPSHOT_LOCATION", "keep", "A=B", "A\n"):
            with self.assertRaisesRegex(host.Failure, "Each key"):
                settings.as_text({name: "1"})

    def test_the_data_cannot_move(self) -> None:
        for name in ("ETCD_DATA_DIR", "ETCD_WAL_DIR"):
            self.assertRaisesRegex(host.Failure, "without data", settings.as_text, {name: "/srv/etcd"})

    def test_an_empty_location_is_filled(self) -> None:
        self.patch(host, "ENV_FILE", self.write("etcdinit.env", "SNAPSHOT_LOCATION=\n"))
        request = plan.Request("debian", "s3://backups", None, {}, [], "", "", {}, creating=False, secrets={})
        self.assertIn("SNAPSHOT_LOCATION=s3://backups\n", plan.build_env_file(request, {}, {}, has_password=False))

    def test_merge_replaces_the_line_that_counts(self) -> None:
        self.assertEqual("A=2\nA='x y'\n", settings.merge("A=2\n A = 1\n", {"A": "x y"}))
        self.assertEqual("#A=2\nB=1\nA=2\n", settings.merge("#A=2\nB=1", {"A": "2"}))

    def test_merge_keeps_a_file_that_has_the_settings(self) -> None:
        text = "# caf\udce9\r\nA=1\r\nB=2"
        self.assertEqual(text, settings.merge(text, {"A": "1", "B": "2"}))


class ConfigFile(Case):
    def test_the_default_is_the_manuals_without_its_metrics_port(self) -> None:
        default = (HOSTS / "roles/etcdinit/files/etcd.yaml").read_text()
        manuals = (HOSTS.parent / "systemd/production/etcd.yaml").read_text().splitlines()
        self.assertNotIn("metrics", default)
        with_port = config.with_metrics_url(default, "http://0.0.0.0:2381", "")
        self.assertCountEqual(manuals[1:], with_port.splitlines()[1:])

    def test_metrics_url(self) -> None:
        plain, old, new = "a: 1", "a: 1\nlisten-metrics-urls: old\n", "a: 1\nlisten-metrics-urls: new\n"
        self.assertEqual(plain, config.with_metrics_url(plain, None, plain))
        self.assertEqual(old, config.with_metrics_url(plain, None, old))
        self.assertEqual(new, config.with_metrics_url(new, None, old))
        self.assertEqual(new, config.with_metrics_url(old, "new", old))
        self.assertEqual("a: 1\n\n", config.with_metrics_url(old, "", old))


class DropIn(Case):
    def test_command(self) -> None:
        drop_in.check_command(unit(command="/bin/bash -c GOMAXPROCS=$(nproc) /usr/local/bin/etcd"), AUTOBASE)
        drop_in.check_command(unit(command="/usr/bin/etcdinit exec -- /usr/bin/etcd $DAEMON_ARGS"), DEBIAN)
        drop_in.check_command(unit(command="/usr/bin/etcd"), DEBIAN)
        with self.assertRaisesRegex(host.Failure, "is not /usr/local/bin/etcd"):
            drop_in.check_command(unit(command="/usr/local/bin/etcd --name=a"), AUTOBASE)

    def test_a_later_run_keeps_the_metrics_url(self) -> None:
        for url in ("", "http://127.0.0.1:9000"):
            self.assertEqual(url, drop_in.choose_metrics_url(unit(), None, drop_in.build(DEBIAN, url, [])))
        self.assertEqual("", drop_in.choose_metrics_url(unit(), None, f"{DEBIAN}#{drop_in.METRICS_SETTING}\n"))

    def test_the_unit_waits_for_a_separate_wal_dir(self) -> None:
        directories = plan.data_directories(["/dev/null", "/var/lib/etcd/member/snap/db", "/srv/100% fast/0-0.wal"])
        added = "[Unit]\nRequiresMountsFor='/srv/100%% fast'\n"
        self.assertEqual(AUTOBASE + added, drop_in.build(AUTOBASE, "", directories))

    def test_own_lines_are_refused_by_number(self) -> None:
        drop_in.check_no_own_lines(drop_in.build(DEBIAN, "http://127.0.0.1:9000", []), DEBIAN)
        with self.assertRaisesRegex(host.Failure, r"own lines \(2\)"):
            drop_in.check_no_own_lines("[Service]\nEnvironment=TOKEN=secret\n", DEBIAN)


class Etcd(Case):
    def test_a_file_that_is_newer_than_the_start_needs_a_restart(self) -> None:
        self.patch(host, "PROGRAM", self.write("etcdinit"))
        # The weekday is not in the language of this process, as under another locale.
        self.assertTrue(unit("ExecMainStartTimestamp=Sam 2000-01-01 00:00:00 UTC").started_before_change_of(__file__))
        self.assertFalse(unit("ExecMainStartTimestamp=Fri 2100-01-01 00:00:00 UTC").started_before_change_of(__file__))

    def test_the_version_is_asked_with_the_running_etcds_architecture(self) -> None:
        etcd = unit()
        self.patch(etcd, "process_variables", lambda: {"ETCD_UNSUPPORTED_ARCH": "arm64"})
        self.patch(host, "run", lambda *command: " ".join(command))
        self.assertIn(" ETCD_UNSUPPORTED_ARCH=arm64 ", plan.version_output(etcd, "/usr/bin/etcd"))

    def test_version(self) -> None:
        for version in ("3.4.23", "3.10.0", "4.0.1"):
            plan.check_version(f"etcd Version: {version}\nGo Version: go1.3.1\n")
        for output in ("etcd Version: 3.3.25\n", "etcd Version: 2.3.8\n", ""):
            with self.assertRaisesRegex(host.Failure, "3.4 or later"):
                plan.check_version(output)
