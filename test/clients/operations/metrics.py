"""Goal: Prometheus has nothing to complain about: neither about what nodes answer, nor about the alert rules, nor
about the queries of the dashboard; and with the configuration of docs/monitoring.md it scrapes all nodes. Each alert
fires when its trouble is there, and none while the nodes are restarted one after the other."""

import contextlib
import itertools
import json
import os
import re
import shutil
import subprocess
import threading
import urllib.parse
import urllib.request
from pathlib import Path

import mounts
import pytest
import strace
import yaml
from certificates import Authority
from client import DEADLINE_S, LOOPBACK, wait_until
from cluster import Maker
from documents import Writer, put_until_accepted
from monitoring import RULES, configuration, queries
from process import die_with_parent, free_port

PROMTOOL, PROMETHEUS = shutil.which("promtool"), shutil.which("prometheus")
assert PROMTOOL and PROMETHEUS, "there is no Prometheus here (Debian: prometheus)"
SERIES = Path(__file__).resolve().parent / "alerts_test.yml"
FILLING = '{"text":"%s"}' % ("x" * 95000)


def promtool(*arguments, text=None):
    done = subprocess.run([PROMTOOL, *arguments], input=text, capture_output=True, timeout=600, check=False)
    assert done.returncode == 0 and not done.stderr, (done.stdout + done.stderr).decode()


@pytest.fixture
def make_cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker
    maker.close()


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path)


@pytest.fixture
def trio(make_cluster, authority):
    """Three nodes with a certificate."""
    certificate, key = authority.certify(LOOPBACK, ends_in_s=30 * 86400)
    cluster = make_cluster(3, ["--tls-cert", certificate, "--tls-key", key]).start()
    leader, _ = cluster.wait_formed()
    assert leader.request("PUT", "/v1/collections/items/oar", "{}").status == 201
    return cluster


# ---- What is written is right


def test_what_nodes_answer(trio):
    for node in trio.nodes:
        promtool("check", "metrics", text=node.get("/metrics").body)


def test_alert_rules():
    promtool("check", "rules", str(RULES))
    promtool("test", "rules", str(SERIES))


def test_queries_of_the_dashboard(tmp_path):
    """Each as a rule, in JSON, which is YAML."""
    rules = [{"record": f"query:{i}", "expr": query} for i, query in enumerate(queries().values())]
    path = tmp_path / "queries.yml"
    path.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", str(path))


# ---- Prometheus and real nodes


def quick_rules(patience):
    """The alert rules as they are, but that those which wait look back for seconds only. `patience` is how long they
    wait; None: as long as they say."""
    rules = yaml.safe_load(RULES.read_text())
    for rule in rules["groups"][0]["rules"]:
        if "for" in rule:
            rule["expr"] = re.sub(r"\[\d+m\]", "[4s]", rule["expr"]).replace("offset 1m", "offset 4s")
            rule["expr"] = rule["expr"].replace("lag_seconds) > 60", "lag_seconds) > 1")
            rule["for"] = patience or rule["for"]
    return json.dumps(rules)


class Prometheus:
    """It scrapes the nodes as docs/monitoring.md says, but more often."""

    def __init__(self, folder, nodes, patience="1s", token=None, authority=None):
        self.address = f"{LOOPBACK}:{free_port()}"
        self.folder = folder / "prometheus"
        self.folder.mkdir()
        self.fired = set()
        example = '["127.0.0.1:8001", "127.0.0.1:8002", "127.0.0.1:8003"]'
        text = configuration().replace("scrape_interval: 15s", "scrape_interval: 500ms\n  evaluation_interval: 500ms")
        assert example in text and "500ms" in text
        if token:
            (self.folder / "token").write_text(token + "\n")
            text += f"    authorization: {{credentials_file: {self.folder}/token}}\n"
        if authority:
            text += f"    scheme: https\n    tls_config: {{ca_file: {authority.file}}}\n"
        path = self.folder / "prometheus.yml"
        path.write_text(text.replace(example, json.dumps([node.address for node in nodes])))
        (self.folder / "alerts.yml").write_text(quick_rules(patience))
        promtool("check", "config", str(path))
        self.nodes = nodes

    def __enter__(self):
        command = [PROMETHEUS, f"--config.file={self.folder}/prometheus.yml", f"--web.listen-address={self.address}",
                   f"--storage.tsdb.path={self.folder}/data"]  # fmt: skip
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen(command, stderr=log, stdout=log, preexec_fn=die_with_parent, env=os.environ)
        everybody = {node.address: "1" for node in self.nodes}
        wait_until("all are scraped", lambda: self.ask("up") == everybody, every_s=0.2)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(30)

    def get(self, path, **parameters):
        url = f"http://{self.address}/api/v1/{path}?" + urllib.parse.urlencode(parameters)
        with urllib.request.urlopen(url, timeout=DEADLINE_S) as answer:
            return json.load(answer)["data"]

    def ask(self, query):
        """{instance: value}"""
        return {r["metric"].get("instance"): r["value"][1] for r in self.get("query", query=query)["result"]}

    def alerts(self):
        """[(name, whom it is about)] of those that fire or are about to."""
        alerts = self.get("alerts")["alerts"]
        for alert in alerts:
            assert "<" not in "".join(alert["annotations"].values()), alert  # "<no value>", "<error ...>"
        self.fired |= {about(alert) for alert in alerts if alert["state"] == "firing"}
        return [about(alert) for alert in alerts]

    def wait_fires(self, *names, of, meanwhile=lambda: None):
        """Waits until each of the alerts has fired about one of these."""
        wanted = {(name, one) for name in names for one in of}

        def look():
            meanwhile()
            self.alerts()
            return {name for name, _ in wanted & self.fired} == set(names)

        wait_until(f"{wanted} fire", look, every_s=0.1)


def about(alert):
    labels = alert["labels"]
    return labels["alertname"], labels.get("peer") or labels.get("instance") or labels["job"]


def test_a_rolling_restart_is_no_trouble(trio, authority, tmp_path):
    """Goal: all nodes are scraped by HTTPS; while they are restarted and written to, no alert fires, and none stays
    pending."""
    assert trio.nodes[0].request("POST", "/v1/cluster/backups").status == 204
    with Prometheus(tmp_path, trio.nodes, patience=None, authority=authority) as prometheus:
        assert prometheus.ask("sum(coracle_is_leader)") == {None: "1"}
        with Writer(trio.nodes) as writer:
            leader, followers = trio.wait_formed()
            for node in [*followers, leader]:
                assert node.stop() == 0
                node.start()
                trio.wait_formed()
                writer.wait_more()
                prometheus.alerts()
            wait_until("nothing is wrong", lambda: not prometheus.alerts(), every_s=0.2)
        assert not prometheus.fired


@pytest.mark.elections
def test_nodes_that_are_lost(make_cluster, tmp_path):
    """Goal: leaders that change again and again, one node of three killed, then two; and one that ends all
    the time, and has a cluster of its own."""
    cluster = make_cluster(3).start()
    alone = make_cluster(1).start()
    leader, followers = cluster.wait_formed()
    (restless,) = alone.nodes
    with Prometheus(tmp_path, [*cluster.nodes, restless]) as prometheus:
        for starts in range(1, 5):
            restless.kill()
            restless.start()
            wait_until("it is seen", lambda n=starts: prometheus.ask(
                f'changes(process_start_time_seconds{{instance="{restless.address}"}}[15m])'
            ) == {restless.address: str(n)}, every_s=0.1)  # fmt: skip
        for _ in range(3):
            for node in (*followers, leader):
                told = cluster.wait_formed()[0].request("POST", "/v1/cluster/leader", '{"name":"%s"}' % node.name)
                assert told.status == 200, told
        prometheus.wait_fires("CoracleTwoClusters", of=["coracle"])
        prometheus.wait_fires("CoracleRestarts", of=[restless.address])
        prometheus.wait_fires("CoracleLeaderChanges", of=[leader.address])
        followers[0].kill()
        prometheus.wait_fires("CoracleNodeDown", of=[followers[0].address])
        prometheus.wait_fires("CoracleMemberGone", of=[followers[0].name])
        prometheus.wait_fires("CoracleNoneMayFail", of=[node.address for node in cluster.running])
        followers[1].kill()
        prometheus.wait_fires("CoracleNoLeader", of=[leader.address])


def test_a_standby_that_lags(make_cluster, tmp_path):
    """Goal: the standby is stopped, and misses a write."""
    cluster = make_cluster(1).start()
    leader = cluster.wait_leader()
    standby = cluster.new_node("s", options=["--standby"])
    cluster.nodes.append(standby)
    standby.start().wait_ready().pause()
    assert leader.put("a", "{}").status == 201
    with Prometheus(tmp_path, [leader]) as prometheus:
        prometheus.wait_fires("CoracleStandbyBehind", of=["s"])


def test_missing_backups(make_cluster, tmp_path):
    """Goal: a cluster has documents and no backup; then it has one that is two days old."""
    node = make_cluster(1).start().wait_leader()
    assert node.put("a", "{}").status == 201
    with Prometheus(tmp_path, [node]) as prometheus:
        prometheus.wait_fires("CoracleNoBackup", of=["coracle"])
        assert node.request("POST", f"/v1/cluster/backups?age_ms={2 * 86400_000}").status == 204
        prometheus.wait_fires("CoracleBackupOld", of=["coracle"])


def test_another_secret(make_cluster, tmp_path):
    """Goal: a node that was given the address of a cluster, and not its secret."""
    clusters = [make_cluster(1), make_cluster(1)]
    (node,), (stranger,) = (cluster.nodes for cluster in clusters)
    node.start()
    clusters[0].wait_formed()
    stranger.election_port = node.election_port
    stranger.start()
    with Prometheus(tmp_path, [node, stranger]) as prometheus:
        prometheus.wait_fires("CoracleOtherSecret", of=[node.address])
        prometheus.wait_fires("CoracleNoLeader", of=[stranger.address])


def test_clients_without_a_token(make_cluster, authority, tmp_path):
    """Goal: Prometheus scrapes a closed cluster with a token that expires soon, as the node's certificate does; others
    have none."""
    certificate, key = authority.certify(LOOPBACK, begins_in_s=-89 * 86400)  # the last of its 90 days
    cluster = make_cluster(1, ["--tls-cert", certificate, "--tls-key", key]).start()
    (node,) = cluster.nodes
    cluster.wait_formed()
    made = node.request("POST", "/v1/tokens", '{"name":"prometheus","may":"watch","expires_in":864000}')
    assert node.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    with Prometheus(tmp_path, [node], token=made.json()["token"], authority=authority) as prometheus:
        prometheus.wait_fires("CoracleTokenExpires", of=["coracle"])
        prometheus.wait_fires("CoracleCertificateExpires", of=[node.address])
        prometheus.wait_fires("CoracleRequestsRefused", of=[node.address],
                              meanwhile=lambda: node.put("one", "{}"))  # fmt: skip


def test_no_room_for_documents_or_clients(make_cluster, tmp_path):
    """Goal: --max-data-bytes is reached; and a node is busy, with all the connections that it may have."""
    full = make_cluster(1, ["--max-data-bytes", "100000"]).start()
    crowded = make_cluster(1, ["--max-connections", "20"]).start()
    (small,), (busy,) = full.nodes, crowded.nodes
    full.wait_formed()
    crowded.wait_formed()
    assert small.put("one", FILLING).status == 201
    for number in range(300):
        assert busy.put(f"{number}", FILLING).status == 201
    over = threading.Event()

    def search():
        with busy.connect() as connection:
            while not over.is_set():
                assert connection.request("GET", "/v1/collections/items?q=missing").status == 200

    with contextlib.ExitStack() as stack, Prometheus(tmp_path, [small, busy]) as prometheus:
        for _ in range(15):
            stack.enter_context(busy.connect())
        searches = [threading.Thread(target=search) for _ in range(4)]
        for thread in searches:
            thread.start()
        try:
            prometheus.wait_fires("CoracleStoreFillsUp", "CoracleWritesFail", of=[small.address],
                                  meanwhile=lambda: small.put("two", FILLING))  # fmt: skip
            prometheus.wait_fires("CoracleBusy", "CoracleConnections", of=[busy.address])
        finally:
            over.set()
            for thread in searches:
                thread.join()


@pytest.mark.skipif(mounts.why_not() is not None, reason=str(mounts.why_not()))
def test_no_room_on_a_disk_or_in_memory(make_cluster, tmp_path):
    """Goal: the disk of one node of three is full; and a host has no memory left, as its /proc/meminfo says."""
    mounts.enter_namespace()
    cluster = make_cluster(3)
    small = cluster.nodes[2]
    poor = make_cluster(1).nodes[0]
    (tmp_path / "meminfo").write_text("MemTotal: 1000000 kB\nMemAvailable: 100 kB\n")
    poor.wrapper = ["unshare", "--mount", "sh", "-c", 'mount --bind "$1" /proc/meminfo && shift && exec "$@"', "sh",
                    str(tmp_path / "meminfo")]  # fmt: skip
    poor.start()
    with mounts.Tmpfs(tmp_path / "disk", 80) as disk:
        small.data_dir = disk.point / "data"
        cluster.start()
        cluster.wait_formed()
        with Prometheus(tmp_path, [*cluster.nodes, poor]) as prometheus:
            with open(disk.point / "ballast", "wb") as file:
                os.posix_fallocate(file.fileno(), 0, disk.free_bytes - (1 << 20))
            numbers = itertools.count()

            def write():
                for _ in range(20):
                    put_until_accepted(cluster.nodes, f"{next(numbers)}", FILLING)

            prometheus.wait_fires("CoracleDiskFull", "CoracleDiskFillsUp", of=[small.address], meanwhile=write)
            prometheus.wait_fires("CoracleVoterDoesNotCount", "CoracleLag", of=[small.name], meanwhile=write)
            prometheus.wait_fires("CoracleMemoryShort", of=[poor.address])
        make_cluster.end(cluster)


@pytest.mark.skipif(strace.why_not() is not None, reason=str(strace.why_not()))
def test_a_sick_disk(make_cluster, tmp_path):
    """Goal: it takes more than a second for each write, and then for ever."""
    cluster = make_cluster(1)
    strace.without_leak_check(cluster.nodes)
    (node,) = cluster.start().nodes
    cluster.wait_formed()
    paths = strace.log_paths(node)
    with Prometheus(tmp_path, [node]) as prometheus, Writer([node]):
        with strace.tampering(node, "fdatasync:delay_enter=1200000", paths):
            prometheus.wait_fires("CoracleSlowFsync", "CoracleSlowWrites", of=[node.address])
        with strace.tampering(node, "fdatasync:delay_enter=600000000:when=1", paths):
            prometheus.wait_fires("CoracleDiskHangs", of=[node.address])


def test_every_alert_was_seen():
    """Goal: a rule that is added gets a test here, or in findings.py."""
    tests = Path(__file__).read_text() + Path(__file__).with_name("findings.py").read_text()
    waited_for = set(re.findall(r'"(Coracle\w+)"', tests))
    assert {rule["alert"] for rule in yaml.safe_load(RULES.read_text())["groups"][0]["rules"]} == waited_for
