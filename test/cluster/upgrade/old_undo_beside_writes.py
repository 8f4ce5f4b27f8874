"""The cases of recovery/test_undo_beside_writes.py, with today's commands at a node of 0.9.0. It is run as old_nodes.py
is, with that program."""

import pytest
from old_nodes import of_old_nodes
from recovery import test_undo_beside_writes

globals().update({name: case for name, case in vars(test_undo_beside_writes).items() if name.startswith("test_")})


@pytest.fixture
def node(make_cluster):
    return of_old_nodes(make_cluster(1)).start().wait_leader()
