"""A program is a list of stories, and a story is a few steps that belong together. Each step is one request, one call
of a client, or one line of a shell. All are text, so that a report can show them.

Values that differ from node to node are placeholders, which each side fills in for itself:

    @revision(items/a)   the revision of that document
    @start, @latest      the node's revision when the story began, and now
    @down                an address that refuses connections
    @last                the id of the last row that the story has read for its pair
    @next, @etag, ...    what an earlier step of the story has printed; see REMEMBERED in sides.py"""

import json
from dataclasses import dataclass, field
from typing import Any, Literal
from urllib.parse import quote, urlencode

Language = Literal["http", "shell", "python", "javascript", "node"]


@dataclass
class Step:
    language: Language
    text: str
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""
    files: dict[str, bytes] = field(default_factory=dict)  # written before a command runs
    # Of a node's own state, only the names of fields can be compared. Text for people may be reworded.
    compared: Literal["values", "fields", "status"] = "values"
    is_mistake: bool = False  # users rely on its refusal
    is_reset: bool = False  # need not be repeated until another step has stored something
    polled_paths: tuple[str, ...] = ()  # It depends on timing whether the step reads these.
    # A story's steps with "read" return some rows. Its step with "reread" or "write" must take just those, each once.
    pair: Literal["read", "reread", "write"] | None = None
    meanwhile: list["Step"] = field(default_factory=list)  # what happens while a client waits in `meanwhile()`

    def __str__(self) -> str:
        headers = [f"{name}: {value}" for name, value in self.headers.items()]
        contents = [f"{name}: {data[:900]!r}" for name, data in {"body": self.body, **self.files}.items() if data]
        events = [f"meanwhile: {each}" for each in self.meanwhile]
        return "\n".join([self.text[:1500], *headers, *contents, *events])


Story = list[Step]

# These happen to a program's only node, and only as a part of `meanwhile`.
SNAPSHOT = Step("node", "take a snapshot")
RESTART = Step("node", "restart")


@dataclass
class Program:
    name: str
    schema: str  # none, plain, strict or table
    access: str  # a key of ACCESS
    setup: Story  # a release that refuses these requests is too old for the program
    stories: list[Story]


ACCESS = {
    "open": "an open node",
    "token": "a closed node, with a token that may write some collections",
    "reader": "a closed node, with a token that may only read them",
    "narrow": "a proxy that answers with a start page where the oldest release needs no route",
    "lossy": "a proxy that loses the response to each call's first write",
    "follower": "a follower of three nodes",
    "balanced": "a balancer that sends each request to the next of three nodes",
}


def to_json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)


def to_lines(documents: list[Any]) -> bytes:
    return "".join(to_json(each) + "\n" for each in documents).encode()


def to_word(value: Any) -> str:
    """Writes a value as URLs and the command line take it."""
    if isinstance(value, list):
        return ",".join(map(to_word, value))
    return value if isinstance(value, str) else to_json(value)


def request(
    method: str, path: str, query: dict[str, Any] | None = None, body: Any = None,
    headers: dict[str, str] | None = None, **traits: Any,
) -> Step:
    """A path without a leading slash lies below /v1/collections."""
    target = path if path[0] in "/@" else f"/v1/collections/{quote(path, safe='/,*')}"
    if query:
        target += "?" + urlencode({name: to_word(value) for name, value in query.items()}, safe=":,*@")
    if body is None:
        return Step("http", f"{method} {target}", headers or {}, **traits)
    data = body if isinstance(body, bytes) else to_json(body).encode()
    return Step("http", f"{method} {target}", {"Content-Type": "application/json", **(headers or {})}, data, **traits)
