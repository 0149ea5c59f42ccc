"""Work that outlives Ansible's connection. Ansible's own async would write the module's secrets to the disk."""

import os
import signal
import sys
import syslog
from typing import Callable

from . import host

SUCCESS = "The update has succeeded."


def call(work: Callable[[], None]) -> None:
    """Run work in a session of its own, and wait for it. The system log gets the result too.

    SIGTERM, which systemd sends at a shutdown, raises SystemExit in work.
    """
    reader, writer = os.pipe()
    if os.fork() == 0:
        try:
            os.close(reader)
            result = run_in_new_session(work)
            syslog.openlog("etcdinit-update")
            syslog.syslog(ascii(result))
            os.write(writer, result.encode("utf-8", "replace"))
        finally:
            os._exit(0)
    os.close(writer)
    with open(reader, encoding="utf-8") as pipe:
        result = pipe.read()
    os.wait()
    if result != SUCCESS:
        raise host.Failure(result or "The update was killed, so check this member's files and journalctl -u etcd.")


def run_in_new_session(work: Callable[[], None]) -> str:
    os.setsid()
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("SIGTERM has ended the update, and the old files are back."))
    for descriptor in range(3):
        os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
    try:
        work()
    except (Exception, SystemExit) as error:
        return str(error) or repr(error)
    return SUCCESS
