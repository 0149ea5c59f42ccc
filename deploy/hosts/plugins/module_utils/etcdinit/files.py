"""Changes to files that can be undone."""

import contextlib
import grp
import os
import pwd
import shutil
import stat
from typing import Dict, List, NamedTuple, Optional

from . import host

BACKUP_SUFFIX = ".before-update"


class Access(NamedTuple):
    uid: int
    gid: int
    mode: int


def access_of(status: os.stat_result) -> Access:
    return Access(status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode))


def etcd_gid() -> int:
    """Return the ID of the group etcd, or root's before the package has created that group."""
    try:
        return grp.getgrnam("etcd").gr_gid
    except KeyError:
        return 0


def default_access(path: str) -> Access:
    """Only root and etcd may read etcdinit.env, which can contain secrets."""
    return Access(0, etcd_gid(), 0o640) if path == host.ENV_FILE else Access(os.geteuid(), os.getegid(), 0o644)


def access_changes(directory: str) -> Dict[str, Access]:
    """Return the changes, parents first, after which root owns what etcd's user owned, and etcd's group reads it."""
    uids, gid = [user.pw_uid for user in pwd.getpwall() if user.pw_name == "etcd"], etcd_gid()
    paths = [os.path.realpath(directory)] if os.path.isdir(directory) else []
    for parent, directories, names in os.walk(os.path.realpath(directory)):
        paths += [os.path.join(parent, name) for name in sorted(directories + names)]

    changes = {}
    in_use: List[str] = []
    for path in paths:
        status = os.lstat(path)
        if status.st_uid not in uids or stat.S_ISLNK(status.st_mode):
            continue
        only_another_group_reads = status.st_mode & 0o044 == 0o040 and status.st_gid not in (0, gid)
        if only_another_group_reads or path.endswith(".wal"):
            in_use.append(path)
        read_and_search = 0o050 if status.st_mode & 0o111 else 0o040
        changes[path] = Access(0, gid, (stat.S_IMODE(status.st_mode) | read_and_search) & ~0o022)
    if in_use:
        raise host.Failure(f"A change of these files' owner and group could lock out their users: {', '.join(in_use)}")
    return changes


def set_access(path: str, access: Access) -> None:
    """The owner changes last, so that the running etcd can read its key at every moment."""
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        os.fchown(descriptor, -1, access.gid)
        os.fchmod(descriptor, access.mode)
        os.fchown(descriptor, access.uid, -1)
    finally:
        os.close(descriptor)


def create(path: str, text: str, access: Access) -> None:
    """Put a new file in place of any file or symlink."""
    remove(path)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(text.encode("utf-8", "surrogateescape"))
        file.flush()
        os.fsync(file.fileno())
    set_access(path, access)


def remove(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.remove(path)


class Transaction:
    """A series of changes. Each old file remains as a hard link, so that undoing works on a full disk."""

    def __init__(self) -> None:
        self.undo_steps = contextlib.ExitStack()
        self.backups: List[str] = []

    def set_access(self, path: str, access: Access) -> None:
        self.undo_steps.callback(set_access, path, access_of(os.lstat(path)))
        set_access(path, access)

    def write(self, path: str, text: Optional[str]) -> None:
        """Replace a file atomically, or remove it if text is None."""
        target = os.path.realpath(path)
        backup, draft = target + BACKUP_SUFFIX, target + ".draft"
        existed = os.path.exists(target)
        if not os.path.isdir(os.path.dirname(target)):
            os.mkdir(os.path.dirname(target))
            os.chmod(os.path.dirname(target), 0o755)
        if existed:
            remove(backup)
            os.link(target, backup)
            self.undo_steps.callback(remove, backup)  # A rename does nothing if both names are the same file.
            self.undo_steps.callback(os.rename, backup, target)
            if path != host.CONFIG_FILE:  # That backup stays, because it may have values that were edited on the host.
                self.backups.append(backup)
        else:
            self.undo_steps.callback(remove, target)
        if text is None:
            remove(target)
            return
        self.undo_steps.callback(remove, draft)
        create(draft, text, access_of(os.stat(target)) if existed else default_access(path))
        if existed:
            shutil.copystat(target, draft)  # This copies any ACL and SELinux label.
            os.utime(draft)
        os.rename(draft, target)

    def commit(self) -> None:
        self.undo_steps.pop_all()
        for backup in self.backups:
            remove(backup)

    def undo(self) -> None:
        self.undo_steps.close()
