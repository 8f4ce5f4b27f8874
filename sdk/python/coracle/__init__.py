"""The Python client of Coracle, for Python 3.9 or later.

    db = Coracle(["db1:8001", "db2:8001", "db3:8001"])
    ticket = db["tickets"].add({"subject": "The printer is on fire"})

AsyncCoracle has the same calls for asyncio. docs/python.md is the manual. Every node serves this package as one file,
/client.py, which works alone when it is saved as coracle.py.
"""

from .arguments import Expiry as Expiry, Fields as Fields, Id as Id, Number as Number  # noqa: F401
from .arguments import Timestamps as Timestamps  # noqa: F401
from .buckets import Buckets as Buckets, Periods as Periods  # noqa: F401
from .client import AsyncCoracle, Coracle
from .collection import AsyncCollection, Collection
from .errors import Conflict, CoracleError, Document as Document, Unavailable, Violation as Violation  # noqa: F401
from .expressions import Expression as Expression, compute  # noqa: F401
from .filters import trusted_filter
from .jobs import AsyncJob, AsyncQueue, Job, Queue
from .joins import Compute as Compute, Join as Join  # noqa: F401
from .keywords import Serial as Serial, removed_fields as removed_fields, renamed_from as renamed_from  # noqa: F401
from .lists import Changes
from .live import Window as Window  # noqa: F401
from .lock import AsyncLock, Lock
from .messages import Reply
from .model_schemas import Schema as Schema, json_schema as json_schema  # noqa: F401
from .operators import Filter as Filter, Operators as Operators  # noqa: F401
from .operators import (
    contains, contains_any, ends_with, eq, eq_caseless, eq_field, exists, gt, gt_field, gte, gte_field, in_caseless,
    is_in, is_not_null, is_null, lt, lt_field, lte, lte_field, ne, ne_field, not_contains, not_in, prefix, some,
    starts_with,
)
from .patches import JsonPatch as JsonPatch, Patch as Patch, exclude, include, increment  # noqa: F401
from .patches import json_patch as json_patch, set_to as set_to  # noqa: F401
from .queries import Collation as Collation, Expand as Expand, Page, Row as Row, T as T  # noqa: F401
from .queries import CursorPage as CursorPage, Nulls as Nulls, Scored as Scored, Words as Words  # noqa: F401
from .reads import Read as Read, View as View  # noqa: F401
from .references import OnDelete as OnDelete, Reference as Reference  # noqa: F401
from .schemas import SchemaCheck as SchemaCheck  # noqa: F401
from .sql_declarations import declarations as declarations  # noqa: F401
from .timestamps import CreatedAt as CreatedAt, DefaultNow as DefaultNow, UpdatedAt as UpdatedAt  # noqa: F401
from .transaction import AsyncTransaction, Transaction

__version__ = "0.12.0"
# json_schema and the other names of types, such as Document, are public too. They are left out here, since programs
# have such names as well.
__all__ = [
    "AsyncCollection", "AsyncCoracle", "AsyncJob", "AsyncLock", "AsyncQueue", "AsyncTransaction", "Changes",
    "Collection", "Conflict", "Coracle", "CoracleError", "Job", "Lock", "Page", "Periods", "Queue", "Reply",
    "Serial", "Transaction", "Unavailable", "compute", "exclude", "include", "increment", "json_patch", "set_to",
    "contains", "contains_any", "ends_with", "eq", "eq_caseless", "eq_field", "exists", "gt", "gt_field", "gte",
    "gte_field", "in_caseless", "is_in", "is_not_null", "is_null", "lt", "lt_field", "lte", "lte_field", "ne",
    "ne_field", "not_contains", "not_in", "prefix", "some", "starts_with", "trusted_filter",
]
