"""Goal: Debian's nginx, as it comes but for one line that passes all on to a follower, and a client that follows no
redirect of a write: documents are created, changed, imported and deleted with default options."""

import getpass
import json
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import pytest
from client import DEADLINE_S, LOOPBACK, wait_until
from cluster import Maker
from nginx import NGINX, TEMPORARY, replaced
from process import die_with_parent, free_port

SITE = Path("/etc/nginx/sites-available/default")
GZIP = "gzip on; gzip_types application/json; gzip_min_length 1; gzip_proxied any;"

assert SITE.exists(), "there is no nginx of Debian's here (Debian: nginx)"


def configure(folder, port, upstream, more):
    """The default site with proxy_pass and more, on a port and with files of its own."""
    site = replaced(
        SITE.read_text(),
        {
            "listen 80 default_server;": f"listen {LOOPBACK}:{port} default_server;",
            "listen [::]:80 default_server;": "",
            "try_files $uri $uri/ =404;": f"proxy_pass {upstream}; {more}",
        },
    )
    paths = "".join(f"{name}_temp_path {folder}/{name};\n" for name in TEMPORARY)
    (folder / "site").write_text(paths + site)
    configuration = replaced(
        Path("/etc/nginx/nginx.conf").read_text(),
        {
            "user www-data;": f"user {getpass.getuser()};",
            "/run/nginx.pid": f"{folder}/pid",
            "/var/log/nginx/": f"{folder}/",
            "/etc/nginx/sites-enabled/*": f"{folder}/site",
        },
    )
    (folder / "nginx.conf").write_text(configuration)
    return folder / "nginx.conf"


@pytest.fixture
def site(tmp_path, request):
    """(the URL of nginx, the leader) before a follower of three. A parameter is more of nginx's configuration."""
    maker = Maker(tmp_path)
    cluster = maker(3).start()
    leader, followers = cluster.wait_formed()
    folder = tmp_path / "nginx"
    folder.mkdir()
    port = free_port()
    configuration = configure(folder, port, followers[0].url, getattr(request, "param", ""))
    command = [NGINX, "-c", str(configuration), "-g", "daemon off;"]
    nginx = subprocess.Popen(command, preexec_fn=die_with_parent)
    url = f"http://{LOOPBACK}:{port}"
    wait_until("nginx answers", lambda: ask(f"{url}/livez")[0] == 200)
    yield url, leader
    nginx.terminate()
    nginx.wait(DEADLINE_S)
    maker.close()


def ask(url, method="GET", body=None, content_type="application/json", more=None):
    headers = {"Content-Type": content_type} if body else {}
    request = urllib.request.Request(url, body, {**headers, **(more or {})}, method=method)
    with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
        return answer.status, answer.headers, answer.read()


def test_a_document_s_life(site):
    url, leader = site
    status, headers, body = ask(f"{url}/v1/collections/items", "POST", b'{"name":"oar"}')
    path = headers["Location"]
    assert status == 201 and json.loads(body)["name"] == "oar"
    status, _, _ = ask(url + path, "PUT", b'{"name":"sail"}')
    assert status == 200 and leader.get(path).json()["name"] == "sail"
    status, _, body = ask(url + path, "PATCH", b'{"left":3}')
    assert status == 200 and json.loads(body)["left"] == 3
    assert ask(url + path, "DELETE")[0] == 204
    with pytest.raises(urllib.error.HTTPError, match="404"):
        ask(url + path)


@pytest.mark.parametrize("site", ["client_max_body_size 0;"], indirect=True, ids=["large"])
def test_an_import(site):
    url, leader = site
    lines = b"".join(b'{"id":"%d","text":"%s"}\n' % (i, 1000 * b"x") for i in range(20_000))
    status, _, body = ask(f"{url}/v1/collections/items", "POST", lines, "application/x-ndjson")
    assert status == 200 and body.count(b'"status":201') == 20_000
    assert leader.get("/v1/collections/items?limit=1").header("x-total-count") == "20000"


@pytest.mark.parametrize("site", [GZIP], indirect=True, ids=["gzip"])
def test_a_lock(site):
    """nginx compresses answers with 200, and makes their ETag a weak one. The holder repeats it as it came."""
    url, leader = site
    path = "/v1/collections/locks/report"
    lock = f"{url}{path}?expires_in=3600"
    gzip = {"Accept-Encoding": "gzip"}
    status, headers, _ = ask(lock, "PUT", b'{"holder":"ada"}', more={**gzip, "If-None-Match": "*"})
    assert status == 201
    for _ in range(10):
        status, headers, _ = ask(lock, "PATCH", b"{}", more={**gzip, "If-Match": headers["ETag"]})
        assert status == 200
        assert headers["Content-Encoding"] == "gzip" and headers["ETag"].startswith('W/"')

    with pytest.raises(urllib.error.HTTPError, match="412") as refused:
        ask(lock, "PUT", b'{"holder":"bob"}', more={"If-None-Match": "*"})
    assert json.loads(refused.value.read())["current"]["holder"] == "ada"
    assert leader.get(path).json() == {"id": "report", "holder": "ada"}
