"""The content of etcdinit.env."""

import re
import shlex
from typing import Dict, Mapping

from . import host

MARKER = ".etcd-volume"


def as_text(settings: Mapping[str, object]) -> Dict[str, str]:
    """Check etcdinit_settings, and return its values as text. The messages have no values, which may be secrets."""
    for name, value in settings.items():
        if name == "SNAPSHOT_LOCATION" or not re.fullmatch(r"[A-Z][A-Za-z0-9_]*", name):
            raise host.Failure("Each key of etcdinit_settings must name a variable other than SNAPSHOT_LOCATION.")
        if name in ("ETCD_DATA_DIR", "ETCD_WAL_DIR"):
            raise host.Failure(f"{name} cannot be in etcdinit_settings, because a member would restart without data.")
        if type(value) not in (str, int):  # YAML reads off as false, and 1.10 as 1.1.
            raise host.Failure(f"YAML has not read {name} in etcdinit_settings as text, so put its value in quotes.")
        if re.search(r"[\r\n\0]", str(value)):
            raise host.Failure(f"{name} in etcdinit_settings must be a single line.")
    return {name: str(value) for name, value in settings.items()}


def missing(defaults: Mapping[str, str], env_file: str, unit_variables: Mapping[str, str]) -> Dict[str, str]:
    """Return the defaults that the host lacks. etcdinit.env overrides the unit, so the unit's settings count as set."""
    # rescue does not read the unit, so the default marker goes into the file even if the unit has it.
    in_unit = [name for name, value in unit_variables.items() if name.startswith("ETCDINIT_") and value != MARKER]
    present = {*host.assignments(env_file), *in_unit}
    return {name: value for name, value in defaults.items() if name not in present}


def merge(env_file: str, settings: Mapping[str, str]) -> str:
    """Return the file with these settings. Each replaces the last line for its name, which is the one that counts."""
    lines = re.findall(r"[^\n]*\n|[^\n]+", env_file)
    for name, value in settings.items():
        line = f"{name}={shlex.quote(value)}"
        numbers = [number for number, old in enumerate(lines) if re.match(rf"[ \t]*{name}[ \t]*=", old)]
        if not numbers:
            if lines and not lines[-1].endswith("\n"):
                lines[-1] += "\n"
            lines.append(line + "\n")
        elif lines[numbers[-1]].strip() != line:
            lines[numbers[-1]] = line + "\n"
    return "".join(lines)
