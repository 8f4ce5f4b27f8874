"""Catalogues list the manual's special values, boundaries and refusals, which random programs would seldom meet.
Each is a program that tries all its cases, whatever the seed. They hold no results, since the release gives those."""

from catalogues import cells, clients, exit_statuses, queries, relations, schemas, writes
from programs import Program

CATALOGUES = {f"catalogue-{each.__name__}": each for each in [
    cells.untyped_cells, cells.typed_cells, cells.layouts, cells.json_files, cells.exports,
    queries.operators, queries.parameters, queries.guards, queries.searches,
    writes.documents, writes.patches, writes.conditions, writes.transactions, writes.permissions,
    schemas.keywords, schemas.tables, schemas.unique_indexes,
    relations.serial_ids, relations.references, relations.joins, relations.old_names,
    exit_statuses.commands, exit_statuses.closed_node, exit_statuses.silence, clients.python, clients.javascript,
]}


def catalogue(name: str) -> Program:
    steps = CATALOGUES[name]
    return Program(name, "none", "token" if steps is exit_statuses.closed_node else "open", [], [list(steps())])
