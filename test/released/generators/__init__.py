"""Makes the programs. A program depends only on its name, such as `python-1-7`: its kind, the seed and its number."""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

from generators import (
    adopted, calls, commands, files, harbour, loops, objects, pairs, plain_requests, related_calls, relations,
    sql_tables, time_columns, upserts,
)
from generators.languages import JavaScript, Python
from generators.models import Model
from generators.shop import Shop
from programs import Program, Story

SCHEMAS = ["none", "table", "strict", "plain"]


class Kind(NamedTuple):
    programs_n: int  # at scale 1
    accesses: list[str]  # Their number is odd, so that each meets each schema.
    stories: dict[Any, int]  # how often each program has each story
    language: type[Python] | type[JavaScript] | None = None
    schemas: list[str] = SCHEMAS
    setup: Callable[[Shop], Story] = Shop.setup


def with_model(shop: Shop, to: Python | JavaScript) -> Story:
    return Model(shop, to).story()


OF_CLIENTS = ["narrow", "token", "open", "lossy", "reader", "lossy", "open"]
OF_RELATIONS = ["open", "token", "narrow", "lossy", "reader"]
OF_LOOPS = ["open", "token", "open"]
HARBOUR = {"schemas": ["table"], "setup": harbour.setup}
KINDS = {
    "requests": Kind(8, ["open", "open", "token", "follower", "open", "open", "reader"], plain_requests.STORIES),
    "commands": Kind(6, ["open", "token", "narrow", "lossy", "reader", "open", "open"], commands.STORIES),
    "files": Kind(12, ["open", "narrow", "token"], {story: 3 * n for story, n in files.STORIES.items()}),
    "python": Kind(6, OF_CLIENTS, calls.STORIES, Python),
    "javascript": Kind(6, OF_CLIENTS, calls.STORIES, JavaScript),
    "models": Kind(6, ["open", "narrow", "token"], {with_model: 6}, Python),
    "zod": Kind(4, ["open", "token", "narrow"], {with_model: 4}, JavaScript),
    "adopted": Kind(
        5, ["open", "token", "open", "open", "narrow"], {adopted.story: len(adopted.FIELDS)}, Python,
        schemas=["table", "table", "strict", "none"],
    ),
    "sqlmodel": Kind(4, ["open", "narrow", "token"], {sql_tables.story: 4}, Python),
    "relations": Kind(4, OF_RELATIONS, relations.STORIES, **HARBOUR),
    "python_relations": Kind(4, OF_RELATIONS, related_calls.STORIES, Python, **HARBOUR),
    "javascript_relations": Kind(4, OF_RELATIONS, related_calls.STORIES, JavaScript, **HARBOUR),
    "python_upserts": Kind(5, OF_RELATIONS, upserts.PYTHON_STORIES, Python, **HARBOUR),
    "javascript_upserts": Kind(5, OF_RELATIONS, upserts.JAVASCRIPT_STORIES, JavaScript, **HARBOUR),
    "pairs": Kind(3, ["balanced", "open", "balanced"], pairs.STORIES, **HARBOUR),
    "python_loops": Kind(3, OF_LOOPS, loops.STORIES, Python, **HARBOUR),
    "javascript_loops": Kind(3, OF_LOOPS, loops.STORIES, JavaScript, **HARBOUR),
    "python_objects": Kind(2, ["open"], objects.PYTHON_STORIES, Python, **HARBOUR),
    "javascript_objects": Kind(2, ["open"], objects.JAVASCRIPT_STORIES, JavaScript, **HARBOUR),
    "times": Kind(4, ["open", "narrow", "token"], time_columns.STORIES, **HARBOUR),
}


def generate(name: str) -> Program:
    kind, number = KINDS[name.split("-")[0]], int(name.split("-")[-1])
    shop = Shop(name)
    shop.level, shop.access = kind.schemas[number % len(kind.schemas)], kind.accesses[number % len(kind.accesses)]
    stories = []
    for make, count in kind.stories.items():
        # Retries wait, and refusals are much alike, so these programs are shorter.
        for turn in range(math.ceil(count / 4) if shop.access in ("lossy", "reader") else count):
            shop.turn = number * count + turn
            stories.append(make(shop, kind.language(shop)) if kind.language else make(shop))
    shop.shuffle(stories)
    return Program(name, shop.level, shop.access, kind.setup(shop), stories)
