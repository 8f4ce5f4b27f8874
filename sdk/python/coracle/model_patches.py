"""The patches of a collection, from the program's changes to the body that is sent."""

from __future__ import annotations

import copy
import functools
from collections.abc import Callable, Container
from typing import Any

from .arguments import _collection_name, _name
from .cluster import _Cluster
from .combine import _difference
from .decimals import _decimals_as_text, _PatchDecimal
from .dumps import _dump_in_patch
from .errors import Conflict, Document, _error_of_problem
from .expressions import _encode_for_model, _operand_paths, _refuse_dependent_fields
from .field_rules import _FieldRules, _rules_of
from .layouts import _Layout, _layout_of
from .model_writes import _GivenDocument, _StoredDocument
from .models import _attempt
from .names import (
    _require_known_fields, _require_known_operands, _require_query_names, _require_stored_names, _value_paths,
)
from .patch_values import (
    _decimals_in, _fits_any_document, _has_constant_defaults, _is_simple_patch, _with_nulls, _with_stored_forms,
)
from .patches import _EncodedPatch, _may_remove_fields, _operations_of_merge, _require_patch
from .paths import _ABSENT
from .preview import _apply_patch
from .values import _kind_of, _parse_exactly, _stringify

_Apply = Callable[[Document], Document]  # It returns a patched copy.


class _CollectionPatch(_EncodedPatch):
    """`decimal_form` is for _with_stored_forms()."""

    def __init__(
        self, db: _Cluster, rules: _FieldRules, changes: Any, is_table: bool,
        decimal_form: Callable[[_PatchDecimal, Any], object],
    ) -> None:
        _require_patch(changes)
        self._db, self._rules, self._is_table = db, rules, is_table
        self.simple_names: set[str] | None = None  # A simple patch changes only these top-level fields.
        self._computes, self._given = False, None
        if rules.is_plain and _is_simple_patch(rules.model, changes):
            self.simple_names, self._keeps_readable = set(changes), True
            super().__init__(changes)
            return

        is_json_patch = _kind_of(changes) == "json patch"
        if model := rules.model:
            _require_stored_names(model, _value_paths(changes))
            _require_known_fields(model, changes)
            changes = _with_stored_forms(model, changes, decimal_form)
            if _may_remove_fields(changes):
                changes = _with_nulls(model, changes)
        self._changes = _dump_in_patch(db, model, changes, is_table)
        if rules.masked:
            self._given = changes  # It still has its instances.
        super().__init__(self._changes)
        if isinstance(self.body, list):
            self._encode_computations(self.body, is_json_patch)

    def _encode_computations(self, operations: list[Any], is_json_patch: bool) -> None:
        """A JSON patch has the node's form already, and its order is the program's choice."""
        for each in operations:
            if isinstance(each, dict) and each.get("op") == "compute":
                self._computes = True
                if not is_json_patch:
                    each["value"] = _encode_for_model(each["value"], self._db._time_format, self._rules.model)
                    _refuse_dependent_fields(each, operations)
                paths = list(_operand_paths(each.get("value")))
                _require_query_names(self._rules.model, paths)
                _require_known_operands(self._rules.model, paths)

    @functools.cached_property
    def operations(self) -> list[Document]:
        """Those of the JSON patch with the same effect, as a node would get them."""
        body = _parse_exactly(_stringify(self.body, self._db._time_format).encode())
        operations = body if isinstance(body, list) else _operations_of_merge(body)[0]
        return [each for each in operations if isinstance(each, dict)]

    @functools.cached_property
    def _keeps_readable(self) -> bool:
        return self._rules.is_plain and _fits_any_document(self._db, self._rules.model, self._changes)

    def needs_read(self, created_id: object = None) -> bool:
        """Tells whether the model must check the result. `created_id` is given if the patch may create its document."""
        if self._rules.model is None or not self._needs_check(created_id):
            return False
        if self._computes:
            raise TypeError(
                f"{self._rules.model.__name__} must check the result of this patch, but only a node evaluates "
                "compute(). For an int, round the result to 0 digits. Otherwise use update(), or the collection "
                "without its model."
            )
        return True

    def _needs_check(self, created_id: object) -> bool:
        if not self._keeps_readable:
            return True
        if created_id is None:
            return False

        # A new document may lack a required field, or a default. A table stores the constant defaults itself.
        body = _attempt(self.body_for, created_id, None)
        table_fills = self._is_table and _has_constant_defaults(self._rules.model)
        return body is _ABSENT or not (body is self.body or table_fills)

    def body_for(self, id: object, stored: Document | None, completed: Document | None = None) -> object:
        """Returns the body whose result the model has checked. It is right only while the document is `stored`."""
        apply = _applier(self._db, self)
        corrected = _checked_patch(self._db, self._rules, _name(id), stored, apply, completed)
        if self._given is not None:
            old = _StoredDocument(self._db, self._rules, id, stored, completed)
            old.require_real_values(self._given, apply(stored or {"id": _name(id)}))
        return self.body if corrected is None else corrected

    async def body_for_new(self, collection: str, id: object) -> object:
        completed = await _table_additions(self._db, self._rules, collection, _name(id), _applier(self._db, self))
        return self.body_for(id, None, completed)


def _applier(db: _Cluster, patch: _EncodedPatch) -> _Apply:
    def apply(document: Document) -> Document:
        for name in patch.dotted:
            name.check(document)
        try:
            return _apply_patch(copy.deepcopy(document), _parse_exactly(body), _parse_exactly)
        except Conflict as error:
            raise _error_of_problem(error.problem) from None

    body = _stringify(patch.body, db._time_format).encode()
    return apply


async def _table_additions(db: _Cluster, rules: _FieldRules, collection: str, id: str, apply: _Apply) -> Document:
    """Takes a patch that creates its document. Returns the table's fields for it, if the model needs to know them."""
    given = _GivenDocument(db, rules, {**apply({"id": id}), "id": None}, id)
    await given.ask_table(collection, id)
    return given.completed


def _checked_patch(
    db: _Cluster, rules: _FieldRules, id: str, stored: Document | None, apply: _Apply, completed: Document | None = None
) -> list[Document] | None:
    """Returns the JSON patch to send in place of the program's, or None if that stores the right document itself."""
    if (document := _StoredDocument(db, rules, id, stored, completed).patched(apply)) is None:
        return None
    versions = [{**each, "id": 0} for each in (stored or {}, document)]  # No patch changes an id.
    return _difference(*_parse_exactly(_stringify(versions, db._time_format).encode()))


def _merged_dict(db: _Cluster, rules: _FieldRules, id: str, stored: Document | None, given: _GivenDocument) -> Document:
    """Returns the result of a dict in a merging add_all()."""
    apply = _applier(db, _EncodedPatch(_with_nulls(rules.model, given.fields)))
    old = _StoredDocument(db, rules, id, stored, given.completed)
    return old.patched(apply, given.text_fields) or apply(stored or {"id": id})


def _encode_patch(
    db: _Cluster, collection: object, changes: object, as_text: Container[_PatchDecimal] = ()
) -> _CollectionPatch:
    def form(decimal: _PatchDecimal, given: object) -> object:
        # A validator that gets the raw value may expect the text. Only a table needs the number.
        layout = functools.reduce(_Layout.child, decimal.steps, _layout_of(rules.model))
        return given if "raw validator" in layout.deep_traits and not is_table else decimal.stored_form(as_text)

    rules = _rules_of(collection)
    is_table = rules.model is not None and db._schema_kinds.of(_collection_name(collection)) == "table"  # for models
    return _CollectionPatch(db, rules, changes, is_table, form)


async def _prepare_patch(db: _Cluster, collection: object, changes: object, creates: bool = False) -> _CollectionPatch:
    """With a model, a table needs fewer removals, and a schema may need Decimals as text."""
    model = _rules_of(collection).model
    if model is None:
        return _encode_patch(db, collection, changes)
    name, decimals = _collection_name(collection), _decimals_in(model, changes)
    if decimals or creates or _may_remove_fields(changes):
        await db._schema_kinds.load(db, {name})
    return _encode_patch(db, collection, changes, await _decimals_as_text(db, name, decimals) if decimals else ())
