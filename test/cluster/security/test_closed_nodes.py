"""Goal: a node that listens beyond loopback requires tokens, and says how to make the first one.
Method: the nodes run in network namespaces, and the test's process is another host of their network."""

import json
import os
import re
import subprocess
from pathlib import Path

import hosts
import pytest
from certificates import Authority
from client import DEADLINE_S, wait_until
from pages import open_terminal
from process import BINARY, clean_environment, run

pytestmark = pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))

ITEM = "/v1/collections/items/oar"
UNKNOWN = {"Authorization": "Bearer " + "x" * 40}


def paste(node, command):
    """Runs a command on the node's host, without a terminal and in another folder. Returns its output."""
    variables = clean_environment(node.folder) | {"PATH": f"{Path(BINARY).resolve().parent}:{os.environ['PATH']}"}
    words = [*hosts.entering(node.place.namespace), "sh", "-c", command]
    done = subprocess.run(
        words, env=variables, cwd="/", stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=DEADLINE_S
    )
    assert done.returncode == 0, done
    return done.stdout.strip()


def advice_in(text):
    return re.search("coracle token add admin .*", text)[0]


class WildcardNode(hosts.HostNode):
    is_kept_open = False

    def arguments(self):
        arguments = super().arguments()
        arguments[arguments.index("--http") + 1] = f"0.0.0.0:{self.port}"
        return [*arguments, "--advertise", self.host]


def test_no_node_serves_a_stranger_until_the_owner_allows_it(make_cluster, network, tmp_path):
    cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "it's here", network))
    cluster.nodes = [WildcardNode(n.folder, n.place, n.name, n.peers, n.options) for n in cluster.nodes]
    for node in cluster.start().nodes:
        node.wait_ready()

    requests = ("GET", ITEM), ("PUT", ITEM, "{}"), ("POST", "/v1/tokens", '{"name":"x","may":"manage"}')
    for node in cluster.nodes:
        for headers in ({}, UNKNOWN):
            statuses = [node.request(*request, headers=headers).status for request in requests]
            assert statuses == [401] * len(requests), node
        node.wait_logged("WARN .*requests need a token")
        assert advice_in(node.log()) == advice_in(node.get(ITEM).json()["detail"])

    follower = next(node for node in cluster.nodes if not node.logged("became the leader"))
    admin = {"Authorization": f"Bearer {paste(follower, advice_in(follower.log()))}"}
    for node in cluster.nodes:
        wait_until("the token writes", lambda node=node: node.put("oar", "{}", headers=admin).status in (200, 201))
        assert node.get(ITEM, headers=admin).status == 200
        refusal = node.get(ITEM)
        assert refusal.status == 401 and b"secret" not in refusal.body

    assert follower.request("PUT", "/v1/tokens/anyone", '{"may":"read"}', admin).status == 200
    for node in cluster.nodes:
        wait_until("anyone may read", lambda node=node: node.get(ITEM).status == 200)
        assert node.put("oar", "{}").status == 401


@pytest.mark.parametrize(
    "options",
    [
        "--http 0.0.0.0:8005 --advertise 127.0.0.1",
        "--http 0.0.0.0:8005 --advertise 127.0.0.1 --secret-file mine --tls-cert {} --tls-key {}",
    ],
)
def test_the_advice_of_a_lone_node_works_in_another_folder(tmp_path, options):
    files = Authority(tmp_path).certify("127.0.0.1")
    with open_terminal(tmp_path / "here") as here:
        here.run(f"coracle secret generate mine; coracle serve {options.format(*files)} 2>log &")
        here.run("until grep -qs 'ready: open' log; do sleep 0.02; done")
        advice = advice_in((tmp_path / "here/log").read_text())
        ask = 'curl -s -o /dev/null -w "%{http_code}" -H "Authorization: Bearer $token" 127.0.0.1:8005/v1/tokens'
        assert "401" in here.run(ask)[0]
        here.run(f"token=$(cd / && {advice} </dev/null)")
        assert "200" in here.run(ask)[0]


@pytest.mark.parametrize("option", ["--open", "--temporary"])
def test_an_option_keeps_a_node_open(tmp_path, option):
    with open_terminal(tmp_path / "here") as here:
        here.run(f"coracle serve {option} --http 0.0.0.0:8005 --advertise 127.0.0.1 >url 2>log &")
        here.run("until grep -qs 'anyone who can reach' log; do sleep 0.02; done")
        assert json.loads(here.run("curl -s 127.0.0.1:8005/v1/cluster")[0])["anyone"] == "manage"


def test_an_open_and_a_closed_node_give_no_more_than_both_allow(make_cluster, network):
    """Method: two nodes share a host. Requests for the one on loopback are sent from that host."""
    cluster = make_cluster(2, ["--follower-writes=forward"])
    local, public = cluster.nodes
    place = network.hosts[0]
    public.advertised, public.host, public.is_kept_open = place.address, place.address, False
    for node in cluster.nodes:
        node.wrapper, node.place = hosts.entering(place.namespace), place
        node.start()
    secret = "--secret-file", cluster.folder / "secret"

    def command(*words):
        return run(local.folder, *words, "--node", local.address, *secret, wrapper=local.wrapper)

    def write_locally():
        return paste(local, f"curl -s -o /dev/null -w '%{{http_code}}' -X PUT --json '{{}}' {local.address}{ITEM}")

    wait_until("the status tells", lambda: "Node a is open and node b is closed" in command("status").stdout)
    wait_until("the open node leads", lambda: command("lead", local.name).returncode == 0)
    wait_until("it takes a write", lambda: write_locally() == "201")
    public.wait_ready()
    assert [public.put("oar", "{}", headers=headers).status for headers in ({}, UNKNOWN)] == [401, 401]

    wait_until("the closed node leads", lambda: command("lead", public.name).returncode == 0)
    wait_until("it refuses the write", lambda: write_locally() == "401")
    done = command("put", "items", "sail", "{}")
    assert done.returncode == 0, done
