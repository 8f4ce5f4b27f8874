"""Debian's nginx, and changes to its configuration."""

import os
import shutil

# Not on every PATH.
NGINX = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")
TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")

assert NGINX, "there is no nginx here (Debian: nginx)"


def replaced(text, changes):
    for old, new in changes.items():
        assert old in text, f"the configuration has no {old!r} any more"
        text = text.replace(old, new)
    return text
