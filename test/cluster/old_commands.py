"""The commands for documents and locks at nodes of e6aa1d38. It is run as old_nodes.py is, with that program."""

# pytest finds the imported tests and fixtures.
# flake8: noqa: F401

import pytest
from cluster import STEADY, Maker
from old_nodes import of_old_nodes
from test_document_commands import (
    coracle,
    nodes,
    test_a_write_whose_response_is_504_takes_effect_once,
    test_bytes_stay_as_they_are,
    test_conditions,
    test_pages_and_a_closed_pipe,
    test_watch_resumes_at_another_node,
)
from test_lock_command import hold, test_holders_take_turns, test_it_renews_until_the_lock_is_replaced


@pytest.fixture(scope="module")
def shared_trio(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("old"))
    cluster = of_old_nodes(maker(3, STEADY)).start()
    cluster.wait_formed()
    yield cluster
    maker.close()
