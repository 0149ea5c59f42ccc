"""The paths, files and commands of a host."""

import os
import re
import subprocess
from typing import Dict, NamedTuple

PROGRAM = "/usr/bin/etcdinit"
CONFIG_DIR = "/etc/etcd"
ENV_FILE = "/etc/etcd/etcdinit.env"
CONFIG_FILE = "/etc/etcd/etcd.yaml"
PASSWORD_FILE = "/etc/etcd/root-password"
DROP_IN = "/etc/systemd/system/etcd.service.d/etcdinit.conf"


class Failure(Exception):
    """The run must stop. The message is for the user, and contains no secret."""


class Outcome(NamedTuple):
    """The result of a command. error is empty only if the command has succeeded."""

    stdout: str
    error: str


def attempt(*command: str, timeout: int = 120) -> Outcome:
    """Run a command that may fail."""
    path = os.environ.get("PATH", "/usr/bin:/bin") + ":/usr/sbin:/sbin"
    try:
        done = subprocess.run(
            command,
            cwd="/",
            env=dict(os.environ, PATH=path, LC_ALL="C", TZ="UTC"),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            encoding="utf-8",
            errors="replace",
            timeout=timeout,
        )
    except subprocess.TimeoutExpired:
        return Outcome("", f"{command[0]} has not ended within {timeout} seconds.")
    except OSError as error:
        return Outcome("", f"Cannot run {command[0]}: {error.strerror}.")
    if done.returncode == 0:
        return Outcome(done.stdout, "")
    return Outcome(done.stdout, done.stderr.strip() or f"{command[0]} has exited with status {done.returncode}.")


def run(*command: str, timeout: int = 120) -> str:
    """Return the output of a command that must succeed."""
    outcome = attempt(*command, timeout=timeout)
    if outcome.error:
        raise Failure(outcome.error)
    return outcome.stdout


def read(path: str) -> str:
    """Return a file's text, or nothing if it does not exist. Bytes that are not UTF-8 survive a later write."""
    try:
        with open(path, encoding="utf-8", errors="surrogateescape", newline="") as file:
            return file.read()
    except FileNotFoundError:
        return ""


def assignments(text: str) -> Dict[str, str]:
    """Return the NAME=VALUE lines of an environment file or a unit, without quotes. The last one for a name counts."""
    lines = re.findall(r'(?m)^[ \t"]*(\w+)[ \t]*=(.*)', text)
    return {name: value.strip().strip("\"'") for name, value in lines}


def mount_point(path: str) -> str:
    """Return the mount point that has or would have the path. Unlike os.path.ismount, findmnt knows bind mounts."""
    while not os.path.exists(path):
        path = os.path.dirname(path)
    return run("findmnt", "--first-only", "--noheadings", "--output", "TARGET", "--target", path).strip()
