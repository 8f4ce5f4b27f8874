"""Fixtures for tests over real coracle processes. By hand:

    export CORACLE_BIN=BUILD/coracle
    python3 -B -m pytest test/cluster                                   # all of them
    python3 -B -m pytest test/cluster/members/test_failover.py -k thousand -x   # one
    CORACLE_RACES=100 python3 -B -m pytest test/cluster/members/test_start_races.py   # the long races

A failed test prints the log of each of its nodes. At the end of every test its nodes are sent SIGTERM and
must exit with 0, so each test is a test for leaks as well when CORACLE_BIN was built with the asan preset.
Nothing a test starts outlives it."""

import contextlib
import os
import signal

import hosts
import pytest
from cluster import Maker
from exports import export, postgres_environment  # noqa: F401
from fake_node import FakeNode
from process import BINARY

TEST_LIMIT_S = 300  # for one test; @pytest.mark.limit_s(N) sets another

_measured = []  # lines for the end of the run
_failed = set()  # ids of tests


def pytest_configure(config):
    config.addinivalue_line("markers", "limit_s(seconds): how long the test may take before it is stopped")
    if not BINARY or not os.access(BINARY, os.X_OK):
        pytest.exit("set CORACLE_BIN to the coracle binary to test", returncode=2)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        _failed.add(item.nodeid)
        report.sections += [tail for cluster in Maker.alive for node in cluster.nodes for tail in node.log_tails()]
    if report.when == "teardown":
        Maker.alive[:] = [cluster for cluster in Maker.alive if not cluster.closed]


def pytest_terminal_summary(terminalreporter):
    for line in _measured:
        terminalreporter.write_line(line)


@pytest.fixture
def measured():
    """Call it with a line to be shown at the end of the run."""
    return _measured.append


@pytest.fixture(autouse=True)
def limit(request):
    """No test hangs: SIGALRM interrupts whatever it waits for."""
    marker = request.node.get_closest_marker("limit_s")
    seconds = marker.args[0] if marker else TEST_LIMIT_S

    def give_up(*_):
        raise RuntimeError(f"the test took longer than {seconds} s")

    previous = signal.signal(signal.SIGALRM, give_up)
    signal.alarm(int(seconds))
    yield
    signal.alarm(0)
    signal.signal(signal.SIGALRM, previous)


@pytest.fixture
def make_cluster(tmp_path, request):
    """make_cluster(size, options) is a Cluster whose nodes are not started yet."""
    maker = Maker(tmp_path)
    yield maker
    maker.close(gently=request.node.nodeid not in _failed)


@pytest.fixture
def trio(make_cluster):
    """Three nodes that have formed a cluster."""
    cluster = make_cluster(3).start()
    cluster.wait_formed()
    return cluster


@pytest.fixture
def fake_node():
    """fake_node(name) is a FakeNode that is closed after the test."""
    with contextlib.ExitStack() as stack:
        yield lambda *arguments: stack.enter_context(contextlib.closing(FakeNode(*arguments)))


@pytest.fixture(scope="module")
def network():
    """Three hosts in network namespaces."""
    with hosts.Network(3) as network:
        yield network


@pytest.fixture(params=["disk", "memory"])
def storage(request):
    """The option, once for each kind."""
    return [f"--storage={request.param}"]


@pytest.fixture
def stored_trio(make_cluster, storage):
    """The same, once with each kind of storage."""
    cluster = make_cluster(3, storage).start()
    cluster.wait_formed()
    return cluster


@pytest.fixture(scope="module")
def shared_trio(tmp_path_factory):
    """The same for all tests of a file: for those that must leave no trace."""
    maker = Maker(tmp_path_factory.mktemp("shared"))
    cluster = maker(3).start()
    cluster.wait_formed()
    yield cluster
    maker.close()
