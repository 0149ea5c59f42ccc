"""One member's turn: it gets its new files and restarts, or gets its old files back."""

import contextlib
import fcntl
import os
import re
import signal
import time
from typing import Iterator

from . import cluster, files, host, package, service
from .plan import Plan

LOCK_FILE = "/run/etcdinit-update.lock"
START_TIMEOUT = 600  # The unit has no limit of its own.


@contextlib.contextmanager
def lock() -> Iterator[None]:
    with open(os.open(LOCK_FILE, os.O_RDONLY | os.O_CREAT, 0o600)) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise host.Failure("Another run is still updating this member, so try again in a few minutes.") from None
        yield


def check_none_in_progress() -> None:
    """During a turn, the member's files look current although they are untested."""
    if os.path.exists(LOCK_FILE):
        with lock():
            pass


def take(plan: Plan, package_file: str) -> None:
    """Apply the plan. A SystemExit, as at a shutdown of the host, only puts the old files back."""
    client, changes, restarted = plan.client(), files.Transaction(), False
    upgrades = not package.is_installed(package_file)
    try:
        if upgrades:
            package.install(package_file)
        for path, access in plan.access.items():
            changes.set_access(path, access)
        for path, text in plan.writes.items():
            changes.write(path, text)
        host.run("systemctl", "daemon-reload")
        if host.attempt("systemctl", "start", "etcdinit-snapshot.service", timeout=3600).error:
            raise host.Failure("The snapshot service has failed. journalctl -u etcdinit-snapshot shows the cause.")
        client.wait_until_healthy()
        if plan.needs_restart or upgrades:
            restarted = True
            restart()
            client.wait_until_healthy()
            check_forecast(service.show().log())
    except BaseException as cause:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        changes.undo()
        if not isinstance(cause, Exception):
            raise
        host.attempt("systemctl", "daemon-reload")
        state = recover(client) if restarted else "etcd was not restarted."
        kept = " The new package remains installed." if upgrades and package.is_installed(package_file) else ""
        raise host.Failure(f"{cause}\nThis member has its old files back. {state}{kept}")
    changes.commit()


def restart() -> None:
    host.attempt("systemctl", "reset-failed", "etcd")  # Earlier failures count towards the limit of starts.
    if host.attempt("systemctl", "restart", "etcd", timeout=START_TIMEOUT).error:
        raise host.Failure(f"etcd has not started after the update. {service.show().start_error()}")


def check_forecast(log: str) -> None:
    """A member with data starts despite a wrong setting that only a recovery needs."""
    forecast = re.search(r'if this disk is lost: [^"\n]*', log)
    if forecast and "stop (20)" in forecast.group():
        raise host.Failure(f"A setting would prevent a recovery ({forecast.group()}). journalctl -u etcd names it.")


def recover(client: cluster.Client) -> str:
    """Bring back a member that has restarted with the new files, and describe its state."""
    etcd = service.show()
    # A running member may be voting even if it is not healthy, so its restart beside a dead one would cost the quorum.
    if etcd.running and not client.is_the_only_unhealthy_member(etcd):
        # The next run must see a pending restart, and systemd reports the time of a start in whole seconds.
        with contextlib.suppress(FileNotFoundError):
            os.utime(host.ENV_FILE, (time.time(), time.time() + 1))
        return "etcd keeps running, and reads them at its next restart."
    try:
        restart()
    except host.Failure:
        return "etcd DOES NOT START with them either."
    return "etcd has restarted with them."
