//! The call `reserve` of the first version without the macro: the same rows, events and answer.

use quorate_guest::*;

use crate::{Change, Seat};

const BY_GUEST: Index<(String, u32), Seat, String> =
    Index::new(2, |_, seat| Some(seat.guest.clone()));
const SEATS: IndexedTable<(String, u32), Seat> = IndexedTable::new(1, &[&BY_GUEST]);
const CHANGES: Topic<Change> = Topic::new("changes");
const TICKETS: Topic<Seat> = Topic::new("tickets");

pub enum Command {
    Reserve { show: String, seat: u32, guest: String },
}
codec!(enum Command { 0 = Reserve { show, seat, guest } });

pub struct Module;

impl Machine for Module {
    type Command = Command;

    fn describe() -> Description {
        Description::new("seats", "0.2.0", 1)
    }

    fn evaluate(
        _: &Session,
        _: &Context,
        _: &dyn ReadStore,
        request: Request<'_>,
        _: &[Document],
    ) -> Result<Evaluation<Command>, Failure> {
        let read = |request: &HttpRequest| {
            let json: serde_json::Value = serde_json::from_slice(&request.body).ok()?;
            let text = |name| json[name].as_str().map(str::to_owned);
            let seat = json["seat"].as_u64()?.try_into().ok()?;
            Some(Command::Reserve { show: text("show")?, seat, guest: text("guest")? })
        };
        match request {
            Request::Http(request) if request.path == "/reserve" => read(request)
                .map(Evaluation::Command)
                .ok_or_else(|| Failure::of(errors::MALFORMED, "expected show, seat and guest")),
            Request::Http(request) if request.path == "/events" => {
                let own = HttpAnswer::new(200).with_body("text/plain", "its own route");
                Ok(Evaluation::Reply(Reply::http(own)))
            }
            _ => Err(Failure::of(errors::NOT_FOUND, "there is POST /reserve")),
        }
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        Command::Reserve { show, seat, guest }: Command,
    ) -> Result<Reply, Failure> {
        let (place, ticket) = ((show.clone(), seat), Seat { guest, user: context.caller.id });
        if SEATS.contains(store, &place) {
            return Err(Failure::of(errors::DUPLICATE, format!("seat {seat} is taken")));
        }
        SEATS.put(store, &place, &ticket);
        CHANGES.emit(store, "", &Change::Reserved { show, seat });
        TICKETS.emit(store, "", &ticket);
        let answer = serde_json::json!({ "guest": ticket.guest, "user": ticket.user });
        Ok(Reply::http(HttpAnswer::json(200, answer.to_string())))
    }
}
