"""The conditions under which create.yaml may start etcd on a host."""

import glob
import hashlib
import json
import os
import pathlib
from typing import Iterator, List, Mapping

from . import host

# These directories of etcdinit contain only data on which etcd has never run.
UNUSED_PREFIXES = (".etcdinit-seed-", "etcdinit-withdrawn-", "etcdinit-not-joined-", "etcdinit-unused-member-")
USUAL_PARENT = "/var/lib/etcd"


def check_no_data(data_dir: str, wal_dir: str) -> None:
    """A host with data was stopped on purpose, or is part of a recovery. A start could replace its member."""
    own = [os.path.realpath(path) for path in (f"{data_dir}/member", wal_dir) if path]
    roots = {os.path.realpath(path) for path in (USUAL_PARENT, data_dir, wal_dir) if path}
    roots |= {path for root in roots for path in glob.glob(glob.escape(root) + "*")}  # such as default.old
    found = sorted({path for root in roots.union(own) for path in member_data(root)})
    if found and is_unused_seed(data_dir, wal_dir):
        found = [path for path in found if path not in own]
    if found:
        raise host.Failure(
            f"etcd is not serving, but {found[0]} contains a member's data, so follow docs/recovery.md, "
            "or start etcd yourself if it is only stopped and no data was moved."
        )


def member_data(root: str) -> Iterator[str]:
    """Yield the directories that contain etcd's files, under any name."""

    def stop(error: OSError) -> None:
        if not isinstance(error, (FileNotFoundError, NotADirectoryError)):
            raise host.Failure(f"Cannot tell whether {error.filename} contains a member's data: {error.strerror}.")

    for parent, directories, names in os.walk(root, onerror=stop):
        is_member = os.path.basename(parent).partition(".")[0] == "member"
        if is_member or any(name == "db" or name.endswith(".wal") for name in names):
            directories.clear()
            yield parent
        directories[:] = [name for name in directories if not name.startswith(UNUSED_PREFIXES)]


def is_unused_seed(data_dir: str, wal_dir: str) -> bool:
    """Report whether an earlier run has got as far as the seed, but etcd has never run on it."""
    if glob.glob(f"{glob.escape(data_dir)}/member/etcdinit-pending*"):  # A waiting etcdinit locks out inspect.
        return True
    inspection = host.attempt(host.PROGRAM, "inspect", "--data-dir", data_dir, "--wal-dir", wal_dir, "--output=json")
    return not inspection.error and json.loads(inspection.stdout)["pristine"] is True


def check_marker(data_dir: str, marker: str) -> None:
    """The role never marks a stopped host's volume, because the right one may only be unmounted."""
    directory = pathlib.Path(os.path.realpath(data_dir))
    if marker and not any((parent / marker).exists() for parent in (directory, *directory.parents)):
        raise host.Failure(
            f'The marker file {marker} is missing, so mount the data volume, or follow "Prepare a new disk" '
            "in docs/recovery.md if its data is lost."
        )


def check_secrets(paths: List[str], digests: Mapping[str, str]) -> None:
    """Each of these files that the host has must equal the controller's file of that name."""
    for path in filter(os.path.exists, paths):
        digest = hashlib.sha256(host.read(path).rstrip().encode("utf-8", "surrogateescape")).hexdigest()
        if digest != digests.get(os.path.basename(path)):
            raise host.Failure(f"etcdinit_secrets has no current copy of {path}, and a new member would need one.")
