"""Tests, with the real Ansible, what the playbooks decide before they contact a host."""

import os
import re
import subprocess
from typing import Dict, List, Tuple

from support import HOSTS, Case


class Playbooks(Case):
    def play(self, playbook: str, groups: Dict[str, str], *options: str) -> Tuple[str, List[str]]:
        """Return the output, and the hosts that were contacted. ssh is a script that only records them."""
        sections = [f"[{name}]\n" + hosts.replace(" ", "\n") + "\n" for name, hosts in groups.items()]
        contacted = self.write("contacted")
        ssh = self.write("ssh", f"#!/bin/sh\necho \"$@\" >>'{contacted}'\nexit 255\n")
        os.chmod(ssh, 0o755)
        self.write("group_vars/all.yaml", "etcdinit_kind: debian\netcdinit_location: s3://backups/etcd\n")
        done = subprocess.run(
            ["ansible-playbook", "-i", self.write("inventory", "".join(sections)), str(HOSTS / playbook), *options],
            cwd=self.dir,
            env={
                "PATH": f"{self.dir}:{os.environ['PATH']}",
                "HOME": str(self.dir),
                "LC_ALL": "C.UTF-8",
                "ANSIBLE_CONFIG": self.write("ansible.cfg"),
                "ANSIBLE_SSH_EXECUTABLE": ssh,
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.assertNotEqual(0, done.returncode, done.stdout)
        with open(contacted) as file:
            return done.stdout, sorted(set(re.findall(r"(\w+)\.invalid", file.read())))

    def assert_contacts(self, hosts: List[str], groups: Dict[str, str], *options: str) -> None:
        output, contacted = self.play("playbook.yaml", groups, *options)
        self.assertEqual(hosts, contacted, output)

    def assert_refuses(self, cause: str, playbook: str, groups: Dict[str, str], *options: str) -> None:
        output, contacted = self.play(playbook, groups, *options)
        self.assertRegex(output, rf"(?m)^(\[?ERROR|fatal).*{cause}")
        self.assertEqual([], contacted)

    def test_the_group_is_found(self) -> None:
        self.assert_contacts(["a"], {"etcd": "a.invalid", "nodes": "b.invalid"})
        self.assert_contacts(["a"], {"etcd": "a.invalid", "etcd_cluster": "a.invalid"})
        self.assert_contacts(["b"], {"etcd": "a.invalid", "staging": "b.invalid"}, "-e", "etcdinit_group=staging")

    def test_a_missing_group_names_the_variable(self) -> None:
        self.assert_refuses("etcdinit_group", "playbook.yaml", {"etcd_master": "a.invalid"})
        self.assert_refuses("etcdinit_group", "create.yaml", {"etcd": ""})

    def test_two_candidate_groups_are_refused(self) -> None:
        self.assert_refuses("etcdinit_group", "playbook.yaml", {"etcd": "a.invalid", "etcd_cluster": "b.invalid"})

    def test_another_group_in_the_inventory_is_refused(self) -> None:
        self.write("group_vars/staging.yaml", "etcdinit_group: staging\n")
        self.assert_refuses("etcdinit_group", "playbook.yaml", {"etcd": "a.invalid", "staging": "b.invalid"})

    def test_a_limit_is_refused(self) -> None:
        self.assert_refuses("omit --limit", "create.yaml", {"etcd": "a.invalid b.invalid"}, "--limit", "a.invalid")

    def test_wrong_variables_are_named(self) -> None:
        for playbook, variable, cause in (
            ("playbook.yaml", "etcdinit_location=backups", "etcdinit_location must begin"),
            ("playbook.yaml", "{etcdinit_metrics_url: off}", "etcdinit_metrics_url must be"),
            ("playbook.yaml", "etcdinit_config=etcd.yaml", "etcdinit_config needs the kind systemd"),
            ("create.yaml", "etcdinit_kind=debian", "Only the kind systemd"),
            ("create.yaml", "etcdinit_kind=systemd", "etcd-secrets lacks ca.crt"),
        ):
            with self.subTest(variable):
                self.assert_refuses(cause, playbook, {"etcd": "a.invalid"}, "-e", variable)

    def test_the_collection_has_the_projects_version(self) -> None:
        chart = (HOSTS.parent / "helm/Chart.yaml").read_text()
        self.assertIn(re.findall(r"(?m)^version: .*\n", chart)[0], (HOSTS / "galaxy.yml").read_text())
