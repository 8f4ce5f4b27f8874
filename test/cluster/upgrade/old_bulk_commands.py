"""Today's `coracle drop`, `delete` and `patch` at a node of 0.6.0. It is run as old_nodes.py is, with that program."""

from collections.abc import Callable

import pytest
from cluster import Cluster
from commands.test_bulk_commands import (  # noqa: F401
    test_it_asks_and_its_undo_keeps_other_writes,
    test_lost_responses_repeat_no_write,
    test_only_counted_documents_that_still_match_are_written,
)
from node import Node
from old_nodes import of_old_nodes


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    return of_old_nodes(make_cluster(1)).start().wait_leader()
