"""SQL databases for comparisons. Each fixture is a function that runs a statement, and returns the rows of a SELECT."""

import json
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

Sql = Callable[[str], Any]


@pytest.fixture
def sqlite() -> Iterator[Sql]:
    connection = sqlite3.connect(":memory:", isolation_level=None)
    connection.row_factory = sqlite3.Row
    yield lambda statement: connection.execute(statement).fetchall()
    connection.close()


@pytest.fixture
def postgres() -> Iterator[Sql]:
    sys.path.append(str(Path(__file__).parents[1] / "bench"))
    from postgres import find_postgres, running_postgres

    def sql(statement: str) -> Any:
        if not statement.startswith("SELECT"):
            return print(f"{statement};", file=psql.stdin)
        print(f"SELECT coalesce(jsonb_agg(r), '[]') FROM ({statement}) r;", file=psql.stdin, flush=True)
        return json.loads(psql.stdout.readline())

    with running_postgres() as server:
        account = {f"PG{name.upper()}": str(value) for name, value in server.connection.items()}
        command = [find_postgres() / "psql", "-XqAt", "-v", "ON_ERROR_STOP=1"]
        with subprocess.Popen(command, env=account, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
            sql("SET synchronous_commit = off")
            yield sql
