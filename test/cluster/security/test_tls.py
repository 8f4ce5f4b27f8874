"""The HTTP port speaks TLS. CORACLE_RENEWALS=100 python3 -B -m pytest test_tls.py replaces the certificate
so many times, and then once without telling the nodes, which takes a minute."""

import contextlib
import functools
import json
import os
import re
import resource
import shutil
import signal
import ssl
from http.client import HTTPSConnection
from pathlib import Path

import pytest
from background import Background
from certificates import Authority, write
from client import DEADLINE_S, JSON, LOOPBACK, document_path, request_bytes, wait_until
from process import is_sanitized

RENEWALS = int(os.environ.get("CORACLE_RENEWALS", 3))
TLS_HELLO = bytes.fromhex("1603010200010001fc0303")


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path)


@pytest.fixture
def context(authority):
    return ssl.create_default_context(cafile=authority.file)


@pytest.fixture
def sealed_trio(make_cluster, authority):
    """Three nodes with one certificate."""
    cluster = make_cluster(3, authority.options(LOOPBACK)).start()
    cluster.wait_formed()
    return cluster


def ask(connection, method, path, body=None):
    connection.request(method, path, body, JSON if body else {})
    answer = connection.getresponse()
    return answer.status, answer.read()


def connect(node, context):
    return HTTPSConnection(node.host, node.port, timeout=DEADLINE_S, context=context)


def test_both_on_one_port(sealed_trio, context):
    """Goal: the port answers the same to HTTP and to HTTPS, however large bodies are, and however their bytes come."""
    leader, _ = sealed_trio.wait_formed()
    body = json.dumps({"text": "x" * 900_000})
    connection = connect(leader, context)
    assert ask(connection, "PUT", document_path("items", "a"), body)[0] == 201
    assert ask(connection, "GET", document_path("items", "a"))[1] == leader.get(document_path("items", "a")).body
    connection.sock.sendall(b"".join(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n" for _ in range(100)))
    received = b""
    while received.count(b"HTTP/1.1 200") < 100:
        received += connection.sock.recv(65536)
    for byte in b"GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n":
        connection.sock.sendall(bytes([byte]))
    received = b""
    while piece := connection.sock.recv(65536):  # a missing close_notify would be an ssl.SSLError
        received += piece
    assert received.startswith(b"HTTP/1.1 200")


def test_pipelined_patches_of_any_order(sealed_trio, context):
    """Goal: with HTTPS and a token, at the leader and through a follower, each patch takes effect once, and each
    response belongs to its request."""
    leader, followers = sealed_trio.wait_formed()
    token = leader.request("POST", "/v1/tokens", '{"name":"app","may":"write"}').json()["token"]
    increment = '[{"op":"increment","path":"/n","value":1,"from":0}]'
    assert followers[0].get("/v1/collections").status == 200  # it knows the token now, and so does not redirect
    for node in (leader, followers[0]):
        ids = [f"{node.name}-{i % 4}" for i in range(200)]
        headers = {"Authorization": f"Bearer {token}", "Prefer": "order=any"}
        with node.connect() as connection:
            connection.socket = context.wrap_socket(connection.socket, server_hostname=node.host)
            connection.send(b"".join(
                request_bytes("PATCH", document_path("items", name) + "?create=true", increment,
                              {**headers, "Idempotency-Key": f"{name}-{i}"}) for i, name in enumerate(ids)))
            answers = [connection.answer() for _ in ids]
        assert {answer.status for answer in answers} == {200, 201}
        assert answers[0].headers["keep-alive"] == "pipeline=256"
        assert [answer.json()["id"] for answer in answers] == ids
        assert sorted(answer.json()["n"] for answer in answers) == sorted(list(range(1, 51)) * 4)


@pytest.mark.limit_s(900)
def test_renewed_under_load(sealed_trio, authority, context):
    """Goal: a new certificate is shown without a restart, and no request fails. Method: the files are replaced one
    after the other, as programs for that do, and a node is told in between."""

    def shown(node):
        return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((node.host, node.port)))

    def is_shown(certificate):
        with open(certificate, encoding="ascii") as file:
            wanted = ssl.PEM_cert_to_DER_cert(file.read())
        return all(shown(node) == wanted for node in sealed_trio.nodes)

    def renew(tells):
        certificate, key = authority.certify(LOOPBACK, name="new")
        shutil.copy(certificate, authority.folder + f"/{LOOPBACK}.pem")
        if tells:
            sealed_trio.nodes[0].send_signal(signal.SIGHUP)
        shutil.copy(key, authority.folder + f"/{LOOPBACK}.key")
        for node in sealed_trio.nodes if tells else []:
            node.send_signal(signal.SIGHUP)
        wait_until("the new certificate is shown", lambda: is_shown(certificate), 40 if tells else 150)

    def write_and_read(node):
        with contextlib.closing(connect(node, context)) as connection:
            assert ask(connection, "PUT", document_path("items", node.name), "{}")[0] in (200, 201, 307)
            assert ask(connection, "GET", "/v1/collections")[0] == 200
        answered.append(node)

    answered = []
    with Background([functools.partial(write_and_read, node) for node in sealed_trio.nodes]) as clients:
        for _ in range(RENEWALS):
            renew(True)
            clients.wait_for(3, lambda: len(answered))
        if RENEWALS > 3:
            renew(False)
    assert len(sealed_trio.leaders_of_terms()) == 1


def test_what_is_no_good_changes_nothing(make_cluster, authority, context):
    """Goal: each fault of a renewal is named, and the former certificate stays in use."""
    certificate, key = authority.certify(LOOPBACK)
    other, other_key = authority.certify("other", name="other")
    expired, expired_key = authority.certify(LOOPBACK, ends_in_s=-60, name="expired")
    early, early_key = authority.certify(LOOPBACK, begins_in_s=3600, name="early")
    node = make_cluster(1, ["--tls-cert", certificate, "--tls-key", key]).start().nodes[0]
    node.wait_logged("HTTP open")

    def read(path):
        return Path(path).read_bytes()

    def renew(text, key_text):
        Path(certificate).write_bytes(text)
        Path(key).write_bytes(key_text)
        node.send_signal(signal.SIGHUP)

    good = [read(certificate), read(key)]
    for text, key_text, why in (
        (good[0], read(other_key), "does not match the certificate"),
        (read(expired), read(expired_key), "has expired on .*: renew it"),
        (read(early), read(early_key), "is not valid before"),
        (read(other), read(other_key), "has none of the host names of the certificate in use"),
        (good[0][:-100], good[1], "contains no valid certificate"),
        (good[0], b"", "contains no valid private key"),
    ):
        renew(text, key_text)
        node.wait_logged(f"the old one stays in use: .*{why}")
        assert ask(connect(node, context), "GET", "/livez")[0] == 200
    os.chmod(key, 0o644)
    renew(*good)
    node.wait_logged("the old one stays in use: .* mode 644, so others may have read it: .* 'chmod 640'")
    os.chmod(key, 0o600)
    renew(*good)
    node.wait_logged("certificate .* is unchanged")


def test_a_renewal_needs_little_memory(make_cluster, authority):
    """Goal: a node that is near its limit on memory survives a look at its certificate."""
    node = make_cluster(1, authority.options(LOOPBACK)).start().nodes[0]
    node.wait_logged("HTTP open")
    limit = node.memory_bytes("VmData") + (20 << 20)
    if is_sanitized():
        pytest.skip("sanitizers map terabytes")
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (limit, limit))
    node.send_signal(signal.SIGHUP)
    node.wait_logged("certificate .* is unchanged")


def test_a_start_without_a_good_pair(make_cluster, authority):
    """Goal: a node that cannot keep its users' secrets does not start, and says why."""
    certificate, key = authority.certify(LOOPBACK)
    _, other_key = authority.certify("other", name="other")
    for options, why in (
        (["--tls-cert", certificate], "contains no private key: pass --tls-key"),
        (["--tls-cert", certificate, "--tls-key", other_key], "does not match the certificate"),
        (["--tls-cert", certificate + "x", "--tls-key", key], "No such file"),
        (["--tls-key", key], "--tls-key needs a certificate: pass --tls-cert too"),
    ):
        node = make_cluster(1, options).nodes[0]
        assert node.start_to_fail() != 0
        assert re.search(why, node.log()), node.log()


def start_with_openssl_cnf(make_cluster, authority, text):
    node = make_cluster(1, authority.options(LOOPBACK)).nodes[0]
    node.environment["OPENSSL_CONF"] = write(authority.folder + "/openssl.cnf", b"openssl_conf = init\n[init]\n" + text)
    return node.start()


def test_a_broken_openssl_cnf_is_named(make_cluster, authority):
    """Goal: the node does not abort. Method: the host's configuration leaves OpenSSL without any cipher."""
    node = start_with_openssl_cnf(make_cluster, authority, b"providers = all\n[all]\nbase = one\n[one]\nactivate = 1\n")
    node.expected_down = True
    assert node.exit_status() > 0
    assert "openssl.cnf" in node.log()


def test_the_hosts_lowest_version_is_kept(make_cluster, authority, context):
    node = start_with_openssl_cnf(make_cluster, authority,
                                  b"ssl_conf = ssl\n[ssl]\nsystem_default = all\n[all]\nMinProtocol = TLSv1.3\n")
    node.wait_logged("HTTP open")
    assert ask(connect(node, context), "GET", "/livez")[0] == 200
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(ssl.SSLError, match="PROTOCOL_VERSION"):
        ask(connect(node, context), "GET", "/livez")


def test_tls_to_a_node_without_a_certificate(make_cluster):
    """Goal: the log tells why such a client does not get in, and others do."""
    node = make_cluster(1).start().nodes[0]
    node.wait_logged("HTTP open")
    with node.connect() as connection:
        connection.send(TLS_HELLO)
        node.wait_logged(f"{LOOPBACK}:[0-9]+ uses TLS, but this node has no certificate")
    assert node.get("/livez").status == 200
