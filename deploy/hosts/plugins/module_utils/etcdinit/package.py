"""The .deb or .rpm of etcdinit. Ansible's own modules compare only versions, but two builds can have the same one."""

import os
import re

from . import host


def uses_dpkg() -> bool:
    return os.path.exists("/etc/debian_version")


def file_suffix() -> str:
    """Return the end of the name of this host's package."""
    return f"_{host.run('dpkg', '--print-architecture').strip()}.deb" if uses_dpkg() else f".{os.uname().machine}.rpm"


def installed_version() -> str:
    """Return the version without the package's own release number, or nothing if no package is installed."""
    if not os.path.exists(host.PROGRAM):  # dpkg also knows the version of a removed package.
        return ""
    if uses_dpkg():
        query = host.attempt("dpkg-query", "--show", "--showformat=${Version}", "etcdinit")
    else:
        query = host.attempt("rpm", "--query", "--queryformat=%{VERSION}", "etcdinit")
    return re.split(r"[^\d.]", query.stdout)[0]


def is_installed(path: str) -> bool:
    """Report whether the installed package has the same files as this one."""
    if not os.path.exists(host.PROGRAM):
        return False
    if uses_dpkg():
        configured = "ok installed" in host.attempt("dpkg-query", "--status", "etcdinit").stdout
        digests = host.attempt("dpkg-query", "--control-show", "etcdinit", "md5sums").stdout
        return configured and digests == host.run("dpkg-deb", "--info", path, "md5sums")
    query = ("rpm", "--query", "--nosignature", "--queryformat=[%{FILEDIGESTS}]")
    return host.attempt(*query, "etcdinit").stdout == host.run(*query, "--package", path)


def install(path: str) -> None:
    command = ("dpkg", "--install") if uses_dpkg() else ("rpm", "--upgrade", "--force", "--nosignature")
    host.run(*command, path, timeout=600)
