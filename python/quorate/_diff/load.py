"""Loads tables and views together with their JSON, of which PyIceberg's models lack parts."""

from dataclasses import dataclass

from pyiceberg import exceptions
from pyiceberg.catalog import Catalog, rest
from pyiceberg.catalog.rest.response import _handle_non_200_response
from pyiceberg.table import Table
from pyiceberg.typedef import Identifier
from pyiceberg.view import View
from requests import HTTPError

from quorate._diff.types import Json, with_parsed_fields


@dataclass(frozen=True)
class Loaded:
    """One state of a table or of a view. The default stands for an absent one."""

    metadata: Json | None = None
    table: Table | None = None
    view: View | None = None


def load(catalog: Catalog, identifier: Identifier, kind: str) -> Loaded:
    assert isinstance(catalog, rest.RestCatalog)
    route = rest.Endpoints.load_view if kind == "view" else rest.Endpoints.load_table
    names = catalog._split_identifier_for_path(identifier, rest.IdentifierKind(kind))
    response = catalog._session.get(catalog.url(route, prefixed=True, **names))
    try:
        response.raise_for_status()
    except HTTPError as error:
        _handle_non_200_response(error, {404: exceptions.NoSuchTableError})
    answer = response.json()
    metadata = answer["metadata"]
    # The catalog shows this default only where PyIceberg can write. The table does not have it.
    if metadata.get("properties", {}).pop("quorate.default-retries", None):
        metadata["properties"].pop("commit.retry.num-retries", None)
    answer["metadata"] = metadata | {"schemas": list(map(with_parsed_fields, metadata["schemas"]))}
    if kind == "view":
        view = catalog._response_to_view(identifier, rest.ViewResponse.model_validate(answer))
        return Loaded(metadata, view=view)
    table = catalog._response_to_table(identifier, rest.TableResponse.model_validate(answer))
    return Loaded(metadata, table=table)
