"""Options and the start: one line on stderr and exit 2 for a bad option, exit 1 for what the system refuses,
before anything was sent or made."""

import json
import socket

import pytest
from client import wait_until
from process import BINARY, free_port, holding, run

BAD = {
    "unknown option": ["--bogus", "1"],
    "an argument": ["8001"],
    "port 65536": ["--http", "127.0.0.1:65536"],
    "no port": ["--http", "127.0.0.1"],
    "a label of 64 bytes": ["--http", f"{'a' * 64}.example:8001"],
    "a name of 254 bytes": ["--http", f"{'a.' * 126}aa:8001"],
    "a name without a port": ["--election", "a.example", "--secret-file", "s"],
    "open and closed": ["--open", "--closed"],
    "wildcard without --advertise": ["--http", "0.0.0.0:8001"],
    "election port 0": ["--election", "127.0.0.1:0"],
    "election port 65536": ["--election", "127.0.0.1:65536"],
    "election on the network without a secret": ["--election", "192.0.2.1:8000"],
    "election at a wildcard": ["--election", "0.0.0.0:8000", "--secret-file", "s"],
    "election with a scope": ["--election", "[fe80::1%lo]:8000", "--secret-file", "s"],
    "election at a link-local address": ["--election", "[fe80::1]:8000", "--secret-file", "s"],
    "election at IPv4 in IPv6": ["--election", "[::ffff:192.0.2.1]:8000", "--secret-file", "s"],
    "IPv6 wildcard without --advertise": ["--http", "[::]:8001"],
    "advertise a wildcard": ["--http", "0.0.0.0:8001", "--advertise", "0.0.0.0"],
    "advertise a URL": ["--http", "0.0.0.0:8001", "--advertise", "http://a.example"],
    "election at a name without a secret": ["--election", "a.example:8000"],
    "advertise IPv6 without brackets": ["--http", "0.0.0.0:8001", "--advertise", "::1"],
    "peers without this node": ["--election", "127.0.0.1:9001", "--peers", "127.0.0.1:9002,127.0.0.1:9003"],
    "a peer twice, spelled twice": ["--election", "[::1]:9", "--peers", "[::1]:9,[0:0::1]:9"],
    "a peer without a port": ["--election", "127.0.0.1:9001", "--peers", "127.0.0.1:9001,127.0.0.1"],
    "a peer with port 0": ["--election", "127.0.0.1:9001", "--peers", "127.0.0.1:9001,127.0.0.1:0"],
    "a peer at a wildcard": ["--election", "127.0.0.1:9001", "--peers", "127.0.0.1:9001,0.0.0.0:9002"],
    "a peer with a scope": ["--election", "[::1]:9001", "--peers", "[::1]:9001,[fe80::1%lo]:9002"],
    "peers of two kinds": ["--election", "127.0.0.1:9001", "--peers", "127.0.0.1:9001,[::1]:9002"],
    "loopback and other peers": ["--election", "127.0.0.1:9001", "--peers", "127.0.0.1:9001,192.0.2.1:9002"],
    "loopback beside names": [
        "--election", "a.example:1", "--secret-file", "s", "--peers", "a.example:1,127.0.0.1:2",
    ],
    "expect 0": ["--expect", "0"],
    "expect 17": ["--expect", "17"],
    "remote peers and no HTTP address": [
        "--election", "192.0.2.1:1", "--secret-file", "s", "--peers", "192.0.2.1:1,192.0.2.2:1",
    ],
    "remote peers and HTTP on loopback": [
        "--election", "192.0.2.1:1", "--secret-file", "s", "--peers", "192.0.2.1:1,192.0.2.2:1",
        "--http", "[::1]:8001",
    ],
    "heartbeat of 0": ["--heartbeat-ms", "0"],
    "heartbeat not below the timeout": ["--heartbeat-ms", "500", "--election-timeout-ms", "500"],
    "timeout below the default heartbeat": ["--election-timeout-ms", "40"],
    "empty name": ["--name", ""],
    "name too long": ["--name", "a" * 65],
    "name with a space": ["--name", "a b"],
    "follower writes": ["--follower-writes", "maybe"],
    "a page with a path": ["--cors-origin", "https://app.example/"],
    "no page": ["--cors-origin", ""],
    "log level": ["--log-level", "loud"],
    "document of 0": ["--max-document-bytes", "0"],
    "document too large": ["--max-document-bytes", "99999999"],
    "no connections": ["--max-connections", "0"],
    "empty data directory": ["--data-dir", ""],
    "a secret in argv": ["--secret", "abc"],
}


def check_one_line(result, status):
    assert result.returncode == status, result
    assert result.stdout == ""
    assert result.stderr.endswith("\n") and result.stderr.count("\n") == 1, result.stderr
    assert result.stderr.isprintable() or result.stderr[:-1].isprintable()
    assert len(result.stderr) < 400


@pytest.mark.parametrize("case", BAD)
def test_a_bad_option_is_one_line_and_exit_2(tmp_path, case):
    given = [a.split("=")[0] for a in BAD[case]]
    fine = [] if "--election" in given else ["--election", f"127.0.0.1:{free_port()}"]
    result = run(tmp_path, "serve", *fine, *BAD[case], cwd=tmp_path)
    check_one_line(result, 2)
    assert list(tmp_path.iterdir()) == []  # nothing was made


@pytest.mark.parametrize("where", ["the command line", "the environment"])
def test_a_bad_option_is_told_in_the_log_format(tmp_path, where):
    in_line = where == "the command line"
    given = ["--log-format=json"] if in_line else []
    result = run(tmp_path, "serve", "--bogus", *given, **{} if in_line else {"CORACLE_LOG_FORMAT": "json"})
    check_one_line(result, 2)
    line = json.loads(result.stderr)
    assert line["level"] == "error" and line["msg"].startswith("unknown option --bogus")


@pytest.mark.parametrize("variable, value", [("CORACLE_HTTP", "80x"), ("CORACLE_HEARTBEAT_MS", "-1")])
def test_a_bad_variable_is_named(tmp_path, variable, value):
    result = run(tmp_path, "serve", **{variable: value})
    check_one_line(result, 2)
    assert variable in result.stderr and value in result.stderr


@pytest.mark.parametrize("arguments", [["bogus"], ["serv"], ["--bogus"]])
def test_an_unknown_command_is_one_line_and_exit_2(tmp_path, arguments):
    check_one_line(run(tmp_path, *arguments), 2)


@pytest.mark.parametrize("arguments", [["help"], ["--help"], ["serve", "--help"], ["version"], ["--version"]])
def test_help_and_version(tmp_path, arguments):
    result = run(tmp_path, *arguments)
    assert (result.returncode, result.stderr) == (0, "") and result.stdout


@pytest.mark.parametrize("factor", ["0", "21", "1.5", "-1", "ten"])
def test_a_bad_deadline_factor_is_named(tmp_path, factor):
    done = run(tmp_path, "inspect", tmp_path, status=2, CORACLE_DEADLINE_FACTOR=factor)
    assert done.stderr == "coracle: CORACLE_DEADLINE_FACTOR must be a whole number from 1 to 20\n"


@pytest.mark.parametrize(("factor", "deadline_ms"), [("", 1500), ("2", 3000)])
def test_the_deadline_factor_stretches_a_deadline(tmp_path, factor, deadline_ms):
    with socket.create_server(("127.0.0.1", 0)) as mute:
        address = f"127.0.0.1:{mute.getsockname()[1]}"
        done = run(tmp_path, "status", "--node", address, status=1, CORACLE_DEADLINE_FACTOR=factor)
    assert f"timed out after {deadline_ms} ms" in done.stderr


def test_the_environment_sets_options(make_cluster):
    """Goal: CORACLE_… does what the command line does, which wins. A misspelled variable is named in the log, and those
    that Kubernetes sets for services called coracle and coracle-http are not."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.environment = {
        "CORACLE_ELECTION": f"127.0.0.1:{cluster.election_port}", "CORACLE_HTTP": node.address,
        "CORACLE_NAME": "from-environment", "CORACLE_DATA_DIR": str(node.data_dir), "CORACLE_STORGE": "memory",
        "CORACLE_PORT": "tcp://192.0.2.1:8001", "CORACLE_SERVICE_HOST": "192.0.2.1",
        "CORACLE_HTTP_PORT": "tcp://192.0.2.1:8001", "CORACLE_HTTP_PORT_8001_TCP_ADDR": "192.0.2.1",
    }  # fmt: skip
    node.arguments = lambda: [BINARY, "serve", "--name", "from-line"]
    assert wait_until("it answers", node.start().about)["node"] == "from-line"
    assert node.data_dir.is_dir() and node.stop() == 0
    (warning,) = [line for line in node.log().splitlines() if " WARN " in line]
    assert "CORACLE_STORGE" in warning and "CORACLE_STORAGE?" in warning


def test_a_data_directory_whose_name_ends_with_a_carriage_return_is_kept(make_cluster):
    """Goal: settings with CRLF lose their CR, but not where 0.5.0 has made a directory with it."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    with_return = node.data_dir.with_name(node.data_dir.name + "\r")
    with_return.mkdir(mode=0o700)
    node.environment = {
        "CORACLE_ELECTION": f"127.0.0.1:{cluster.election_port}\r", "CORACLE_HTTP": node.address + "\r",
        "CORACLE_DATA_DIR": str(with_return),
    }  # fmt: skip
    node.arguments = lambda: [BINARY, "serve"]
    wait_until("it answers", node.start().about)
    assert any(with_return.iterdir()) and not node.data_dir.exists()


def test_a_taken_http_port_is_one_line_and_exit_1_before_any_datagram(make_cluster):
    """Goal: a mistake in the set-up disturbs no cluster. Method: the test holds the HTTP port and the
    election address, and hears nothing."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    with socket.create_server(("127.0.0.1", node.port)), holding(cluster.election_port) as holder:
        result = run(node.folder, *node.arguments()[1:])
        check_one_line(result, 1)
        assert node.address in result.stderr
        assert "in use" in result.stderr or "taken" in result.stderr
        holder.settimeout(0.5)
        with pytest.raises(TimeoutError):
            holder.recvfrom(65536)


def test_a_data_directory_that_cannot_be(tmp_path):
    """Goal: a file where the folder should be is one line and exit 1."""
    (tmp_path / "file").write_text("")
    election, http = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
    base = ["serve", "--election", election, "--http", http, "--data-dir"]
    for path in (tmp_path / "file", tmp_path / "file" / "below"):
        result = run(tmp_path, *base, path)
        check_one_line(result, 1)
        assert str(path) in result.stderr
