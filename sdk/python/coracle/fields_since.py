"""Holds the requests of one loop to the fields with which it began.

A table may rename or remove a field between two requests, and then give its name to another field. The same filter
would then select other documents. So later requests name the revision of the first response, and a node refuses them
with schema_replaced."""

from __future__ import annotations

from .messages import Reply


class _FieldsSince:
    def __init__(self, revision: int = 0) -> None:
        self.revision = revision  # It is 0 until the first response.

    def note(self, reply: Reply) -> Reply:
        """Only the first response counts."""
        self.revision = self.revision or int(reply.headers.get("Coracle-Revision", 0))
        return reply

    def headers(self, *other_preferences: str) -> dict[str, str]:
        preferences = [*other_preferences, f"fields-since={self.revision}"] if self.revision else other_preferences
        return {"Prefer": ", ".join(preferences)} if preferences else {}
