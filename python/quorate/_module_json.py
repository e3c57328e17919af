"""Turns arguments into JSON, and JSON into results with the integers that came as strings."""

from __future__ import annotations

import json
import re
import time
import uuid
from dataclasses import dataclass
from typing import Any, Literal

from quorate._module_attempts import DESCRIPTION, Attempts, Route
from quorate._module_errors import NotFound
from quorate.errors import NOT_FOUND, QuorateError
from quorate.frontend import log

# A module writes an integer beyond 2^53, which has 16 digits, as a string.
WIDE_DIGITS = re.compile(r"-?[0-9]{16,20}")
QUOTED_WIDE_DIGITS = re.compile(f'"{WIDE_DIGITS.pattern}"'.encode())
# An answer waits so long for the description of a version that has just become active.
RENEWAL_SECONDS_MAX = 5.0

Schema = dict[str, Any]
#: A call whose result a value is, or a topic whose event it is.
Origin = tuple[Literal["call", "topic"], str]


def encoded(value: object) -> bytes:
    """Equal arguments give equal bytes in any order, as a repeated key demands."""
    text = json.dumps(value, separators=(",", ":"), sort_keys=True, allow_nan=False, default=_text)
    _check_names(value)
    return text.encode()


def _check_names(value: object) -> None:
    """Refuses a key that `json` would turn into a text, which another key may have already."""
    if isinstance(value, dict):
        for name, member in value.items():
            if not isinstance(name, str):
                raise TypeError(f"an argument has the key {name!r}; a module takes only a str")
            _check_names(member)
    elif isinstance(value, list | tuple):
        for item in value:
            _check_names(item)


def _text(value: object) -> str:
    if isinstance(value, uuid.UUID):
        return str(value)
    kinds = "None, bool, int, str, UUID, and lists and dictionaries of them"
    raise TypeError(f"an argument has the type {type(value).__name__}; a module takes {kinds}")


@dataclass(frozen=True)
class Description:
    """The parts of a module's OpenAPI document that the client needs."""

    shapes: dict[Origin, Schema]
    types: dict[str, Schema]
    queries: frozenset[str]
    has_calls: bool

    @staticmethod
    def of(document: Schema) -> Description:
        types = document["components"]["schemas"]
        calls = {path[1:]: it["post"] for path, it in document["paths"].items() if "post" in it}
        topics = types["QuorateEvents"]["properties"]
        shapes: dict[Origin, Schema] = {("topic", name): shape for name, shape in topics.items()}
        for name, call in calls.items():
            shapes["call", name] = call["responses"]["200"]["content"]["application/json"]["schema"]
        queries = frozenset(name for name, call in calls.items() if not call["parameters"])
        return Description(shapes, types, queries, bool(calls))


class Decoder:
    """Knows from the module's description which strings are integers. Threads can share it."""

    def __init__(self, route: Route) -> None:
        self._route = route
        self._description: Description | None = None

    def is_known_query(self, name: str) -> bool:
        return self._description is not None and name in self._description.queries

    def description(self, deadline: float) -> Description:
        return self._description or self.renew(deadline)

    def renew(self, deadline: float) -> Description:
        cure = "check its name with SHOW MODULES, and that the address leads to rest_port"
        problem = f"'{self._route.module}' is no active service; {cure}"
        try:
            body = Attempts(self._route, DESCRIPTION, "read", deadline).run().body
        except NotFound as refusal:
            # The default module answers for unknown names, in terms of its own.
            raise NotFound(
                problem, NOT_FOUND, error="NOT_FOUND", status=refusal.status
            ) from refusal
        try:
            self._description = Description.of(json.loads(body))
        except ValueError, LookupError, TypeError, AttributeError:
            raise QuorateError(problem) from None
        return self._description

    def decoded(self, value: object, text: bytes, origin: Origin) -> Any:  # noqa: ANN401
        """Returns the value that was read from a text, with its wide integers as numbers."""
        return self.widened(value, origin) if QUOTED_WIDE_DIGITS.search(text) else value

    def widened(self, value: object, origin: Origin) -> Any:  # noqa: ANN401
        """Never fails for want of a description, because a command has run by now."""
        assert self._description, "each call and stream begins with the description"
        walk = Walk(self._description)
        value = walk.widened(value, self._description.shapes.get(origin))
        if not walk.has_met_unknown:
            return value
        try:
            description = self.renew(time.monotonic() + RENEWAL_SECONDS_MAX)
        except Exception as error:
            log.warning("integers beyond 2^53 in new fields stay strings for now: %s", error)
            return value
        return Walk(description).widened(value, description.shapes.get(origin))


class Walk:
    """One pass over a value, along its schema."""

    def __init__(self, description: Description) -> None:
        self._types = description.types
        #: True if digits stood in a place that the description lacks, as after a hot swap.
        self.has_met_unknown = False

    def widened(self, value: object, schema: Schema | None) -> object:
        if isinstance(value, str) and WIDE_DIGITS.fullmatch(value):
            schema = self._resolved(value, schema)
            if "maximum" in schema:
                return int(value)
            self.has_met_unknown |= schema.get("type") != "string"
        if isinstance(value, list):
            items = self._resolved(value, schema).get("items")
            return [self.widened(item, items) for item in value]
        if isinstance(value, dict):
            schema = self._resolved(value, schema)
            fields, others = schema.get("properties", {}), schema.get("additionalProperties")
            others = others if isinstance(others, dict) else None
            return {name: self.widened(it, fields.get(name, others)) for name, it in value.items()}
        return value

    def _resolved(self, value: object, schema: Schema | None) -> Schema:
        """Follows options, names and variants. Returns an empty schema for an unknown place."""
        schema = schema or {}
        while "anyOf" in schema:
            schema = schema["anyOf"][0]
        if "$ref" in schema:
            schema = self._types.get(schema["$ref"].rpartition("/")[2], {})
        if "oneOf" in schema:
            tag = value.get("type") if isinstance(value, dict) else None
            fitting = (it for it in schema["oneOf"] if it["properties"]["type"]["const"] == tag)
            return next(fitting, {})
        return schema
