"""Goal: each of three nodes tells what an operator needs to know, and sees when the leader dies. The page, the
dashboard and the alert rules speak of metrics that there are, and of all."""

import json
import re

from certificates import Authority
from client import wait_until
from monitoring import DASHBOARD, NAME, RULES, documented, parse, queries, series
from members.test_standby import add_standby


def scrape(node):
    answer = node.get("/metrics")
    assert answer.status == 200 and answer.header("content-type") == "text/plain; version=0.0.4; charset=utf-8"
    return parse(answer.body.decode())


def value(node, name, **labels):
    """The sum of those that have the labels."""
    return sum(v for (n, pairs), v in scrape(node)[1].items() if n == name and labels.items() <= dict(pairs).items())


def check_leader(leader, followers):
    """It knows how its followers do, and all count what is committed alike."""
    for node in (leader, *followers):
        assert value(node, "coracle_has_leader") == 1
        assert value(node, "coracle_is_leader") == (node is leader)
    for follower in followers:
        assert value(leader, "coracle_peer_up", peer=follower.name) == 1
        assert value(leader, "coracle_peer_last_contact_seconds", peer=follower.name) < 60


def test_three_nodes_and_the_death_of_a_leader(trio):
    leader, followers = trio.wait_formed()
    check_leader(leader, followers)
    for i in range(5):
        assert leader.request("PUT", f"/v1/collections/items/{i}", "{}").status == 201
    assert value(leader, "coracle_http_requests_total", method="PUT", status="201") == 5
    assert value(leader, "coracle_http_request_duration_seconds_count", method="PUT") == 5
    assert value(leader, "coracle_commit_duration_seconds_count") >= 5
    for node in (leader, *followers):
        wait_until("all have the documents", lambda: value(node, "coracle_documents") == 5)
        assert value(node, "coracle_disk_wal_fsync_duration_seconds_count") > 0
        wait_until("the disk was looked at", lambda: value(node, "coracle_disk_free_bytes") > 0)
        assert value(node, "process_resident_memory_bytes") > 1e6 and value(node, "process_open_fds") > 5

    assert leader.request("POST", "/v1/tokens", '{"name":"ops","may":"watch","expires_in":1000}').status == 201
    for node in (leader, *followers):
        expires = "coracle_token_expires_in_seconds"
        wait_until("all know the token", lambda n=node: 900 < value(n, expires) <= 1000)
        assert value(node, "coracle_requests_without_token_total") > 0
        assert value(node, "coracle_open") == 0  # it is on loopback

    seen = {node: value(node, "coracle_leader_changes_seen_total") for node in followers}
    leader.kill()
    wait_until("another leads", lambda: sum(value(node, "coracle_is_leader") for node in followers) == 1)
    for node in followers:
        wait_until("all see it", lambda: value(node, "coracle_has_leader") == 1)
        assert value(node, "coracle_leader_changes_seen_total") > seen[node]
    successor = next(node for node in followers if value(node, "coracle_is_leader"))
    assert value(successor, "coracle_peer_up", peer=leader.name) == 0


def test_what_is_said_of_metrics_is_true(make_cluster, tmp_path):
    cluster = make_cluster(3, Authority(tmp_path).options("127.0.0.1", ends_in_s=3600))
    leader = cluster.start().wait_formed()[0]
    add_standby(cluster).start()
    late = {"coracle_disk_free_bytes", "coracle_standby_lag_seconds"}
    wait_until("all is measured", lambda: late <= set(scrape(leader)[0]))
    assert 3000 < value(leader, "coracle_certificate_expires_in_seconds") <= 3600
    types, _ = scrape(leader)
    assert documented() == set(types), "docs/reference/metrics.md and GET /metrics differ"
    reasons = re.findall(r'dropped_total\{reason="(.*)"', leader.get("/metrics").body.decode())
    assert " ".join(reasons) == "short long magic version seal reserved sender type cluster receiver replay body"
    known = series(types)
    for where, query in queries().items():
        assert set(NAME.findall(query)) <= known, f"the dashboard's {where}"
    assert set(NAME.findall(RULES.read_text())) <= known, "the alert rules"
    variables = json.loads(DASHBOARD.read_text())["templating"]["list"]
    assert variables[0]["type"] == "datasource"
