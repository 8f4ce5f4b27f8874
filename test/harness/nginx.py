"""Debian's nginx, and changes to its configuration."""

import getpass
import os
import shutil
from pathlib import Path

from client import LOOPBACK
from process import Process, free_port

ROOT = Path(__file__).resolve().parents[2]
# Not on every PATH.
NGINX = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")
TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")

assert NGINX, "there is no nginx here (Debian: nginx)"


def replaced(text, changes):
    for old, new in changes.items():
        assert old in text, f"the configuration has no {old!r} any more"
        text = text.replace(old, new)
    return text


def shipped_nginx(folder, node_ports):
    """Returns nginx, not yet started, with the configuration of packaging/ before three nodes."""
    port = free_port()
    changes = {f"127.0.0.1:800{i + 1}": f"{LOOPBACK}:{each}" for i, each in enumerate(node_ports)}
    changes |= {"listen 80;": f"listen {LOOPBACK}:{port};", "listen [::]:80;": ""}
    site = replaced((ROOT / "packaging/proxies/nginx.conf").read_text(), changes)
    paths = "".join(f"{name}_temp_path {folder}/{name};" for name in TEMPORARY)
    (folder / "nginx.conf").write_text(
        f"user {getpass.getuser()}; daemon off; master_process off; pid {folder}/pid;"
        f"events {{ worker_connections 768; }} http {{ access_log off; {paths}\n{site} }}"
    )
    return Process(folder / "nginx", "nginx", port, [NGINX, "-e", "stderr", "-c", str(folder / "nginx.conf")])
