"""Knows which earlier reads, and which entries of an overlay, a request of a long transaction can leave out.

A node gives hashes of what each result depends on, of what was written since the last confirmation, and of each entry
of an overlay. Things that share no hash do not bear on each other. The client never interprets a hash. See
docs/internals/clients.md."""

from __future__ import annotations

from collections.abc import Iterable

from .errors import Document
from .matches import _shape_of_read


class _ReadDependencies:
    """Reads are named as in _Snapshot.reads."""

    def __init__(self) -> None:
        self.omissible: set[str] = set()  # These reads are unchanged unless a write has one of their hashes.
        # A node hashes writes only for the keys in the request, so one read of each key is always sent.
        self._read_of_key: dict[str, str] = {}
        self._reads_of_hash: dict[str, set[str]] = {}
        self._busy: set[str] = set()  # A write has touched these. They are always sent, since more writes are likely.

    def note_result(self, read: str, dependencies: Document | None) -> None:
        """Notes a confirmed result."""
        self.omissible.discard(read)
        if dependencies is None:
            return
        if self._read_of_key.setdefault(dependencies["key"], read) == read or read in self._busy:
            return
        for hash in dependencies["hashes"]:
            self._reads_of_hash.setdefault(hash, set()).add(read)
        self.omissible.add(read)

    def note_writes(self, results: Iterable[Document], written: list[str] | None) -> set[str] | None:
        """Returns the omissible reads that may have changed, or None if the response cannot tell."""
        keys = {result["dependencies"]["key"] for result in results if "dependencies" in result}
        if written is None or not keys.issuperset(self._read_of_key):
            self.omissible.clear()
            self._read_of_key.clear()
            self._reads_of_hash.clear()
            return None
        hashes = self._reads_of_hash.keys() & written
        touched = {read for hash in hashes for read in self._reads_of_hash[hash]} & self.omissible
        self.omissible -= touched
        self._busy |= touched
        return touched


class _EntryHashes:
    """The hashes of entries for one key."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.entries: dict[str, Document] = {}  # The last that was sent for each path.
        self.paths_of_hash: dict[str, set[str]] = {}


class _OverlayDependencies:
    """Entries are known by their identity. Their hashes hold while the stored documents and the schemas are
    unchanged."""

    def __init__(self) -> None:
        self._shapes: dict[str, _EntryHashes] = {}  # by the shapes of the reads, since one shape mostly has one key

    def unknown_entries(self, read: Document) -> list[Document]:
        overlay: list[Document] = read["overlay"]
        known = self._shapes.get(str(_shape_of_read(read)))
        if known is None:
            return overlay
        return [entry for entry in overlay if known.entries.get(entry["path"]) is not entry]

    def needed_entries(self, read: Document, sent: list[Document], dependencies: Document | None) -> list[Document]:
        """Returns the entries that were sent, and those that may bear on a result with these dependencies."""
        overlay: list[Document] = read["overlay"]
        known = self._shapes.get(str(_shape_of_read(read)))
        if known is None or dependencies is None or known.key != dependencies["key"]:
            return overlay
        paths = {entry["path"] for entry in sent}
        for hash in dependencies["hashes"]:
            paths.update(known.paths_of_hash.get(hash, ()))
        return sent if len(paths) == len(sent) else [entry for entry in overlay if entry["path"] in paths]

    def note_result(self, read: Document, sent: list[Document], dependencies: Document | None) -> None:
        """The transaction's reads must cover the stored versions of the entries by now."""
        shape = str(_shape_of_read(read))
        if dependencies is None:
            self._shapes.pop(shape, None)
            return
        if shape not in self._shapes or self._shapes[shape].key != dependencies["key"]:
            self._shapes[shape] = _EntryHashes(dependencies["key"])
        known = self._shapes[shape]
        for entry, hashes in zip(sent, dependencies["overlay"]):
            for hash in hashes:
                known.paths_of_hash.setdefault(hash, set()).add(entry["path"])
            known.entries[entry["path"]] = entry

    def clear(self) -> None:
        self._shapes.clear()
