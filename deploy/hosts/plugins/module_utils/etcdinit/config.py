"""The content of etcd.yaml, for the kind systemd. etcd ignores its variables if it reads that file."""

import re
from typing import Optional

METRICS_LINE = re.compile(r"(?m)^listen-metrics-urls *:.*")


def with_metrics_url(text: str, given: Optional[str], old: str) -> str:
    """Return the text with the given URL. Without one, the text's own URL applies, or else that of the old file."""
    if given is None:
        earlier = METRICS_LINE.search(text) or METRICS_LINE.search(old)
        line = earlier.group() if earlier else ""
    else:
        line = f"listen-metrics-urls: {given}" if given else ""
    if METRICS_LINE.search(text):
        return METRICS_LINE.sub(lambda _: line, text)
    return f"{text.rstrip()}\n{line}\n" if line else text
