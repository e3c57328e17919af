//! The first version inside a machine that is written by hand, and that adds routes to the calls.

use quorate_guest::*;

use crate::first::Module as Service;

pub struct Module;

impl Machine for Module {
    type Command = <Service as Machine>::Command;

    fn describe() -> Description {
        Description { version: "1.1.0".to_owned(), ..Service::describe() }
    }

    fn api() -> Option<Api> {
        Service::api().map(|api| api.with_own_paths(&["/batch.json", "/watch.json"]))
    }

    fn evaluate(
        session: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Self::Command>, Failure> {
        if let Request::Http(http) = &request
            && ["/batch.json", "/watch.json"].contains(&http.path.as_str())
        {
            let answer = HttpAnswer::json(200, r#""its own route""#);
            return Ok(Evaluation::Reply(Reply::http(answer)));
        }
        Service::evaluate(session, context, store, request, documents)
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Self::Command,
    ) -> Result<Reply, Failure> {
        Service::apply(context, store, command)
    }
}
