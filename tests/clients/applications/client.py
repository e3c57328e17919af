"""Calls the module `seats` with the client that openapi-python-client has generated."""

import os

from seats_client import AuthenticatedClient
from seats_client.api.default import announce, reserve, taken
from seats_client.models import (
    AnnounceBody,
    Genre,
    QuorateError,
    ReserveBody,
    Seat,
    Show,
    ShowCents,
    TakenBody,
)

client = AuthenticatedClient(os.environ["URL"], token=os.environ["TOKEN"])
seat = ReserveBody(show="python", seat=7, guest="Zoë")
ticket = reserve.sync(client=client, body=seat, idempotency_key="python")
assert isinstance(ticket, Seat) and ticket.guest == "Zoë", ticket
assert reserve.sync(client=client, body=seat, idempotency_key="python") == ticket
refusal = reserve.sync(client=client, body=seat)
assert isinstance(refusal, QuorateError) and refusal.error == "DUPLICATE", refusal

answer = taken.sync_detailed(client=client, body=TakenBody(show="python"))
assert answer.parsed == [7] and "quorate-position" in answer.headers, answer

part = Show(genre=Genre.PLAY, cents=ShowCents(), is_open=False, note=None, parts=[])
cents = ShowCents.from_dict({"box": -(2**63), "stalls": 2**53})
show = Show(genre=Genre.OPERA, cents=cents, is_open=True, note="late", parts=[part])
assert announce.sync(client=client, body=AnnounceBody(name="python", show=show)) is None
# A request may have any integer as a number. An answer has the digits of one beyond 2^53.
cents["box"] = str(-(2**63))
assert announce.sync(client=client, body=AnnounceBody(name="python", show=part)) == show
