//! Version 1.2.0, whose rows show the order of its commands. A machine that is written by hand
//! surrounds the service, and declares no paths, as those of release 0.6.0.

use quorate_guest::*;

#[derive(Debug, Clone, Default, PartialEq, Data, Codec)]
pub struct Journal {
    pub items: Vec<u32>,
    pub is_locked: bool,
}

#[service(version = "1.2.0")]
pub mod journals {
    use super::*;

    const JOURNALS: Table<String, Journal> = Table::new(9);

    /// Appends an item, and returns `reply`. A fragile item panics while the journal is locked.
    #[command]
    fn append(
        store: &mut dyn WriteStore,
        journal: String,
        item: u32,
        is_fragile: bool,
        reply: String,
    ) -> String {
        let mut row = JOURNALS.get(store, &journal).unwrap_or_default();
        assert!(!(is_fragile && row.is_locked), "the journal is locked");
        row.items.push(item);
        JOURNALS.put(store, &journal, &row);
        reply
    }

    #[command]
    fn lock(store: &mut dyn WriteStore, journal: String, is_locked: bool) {
        let row = JOURNALS.get(store, &journal).unwrap_or_default();
        JOURNALS.put(store, &journal, &Journal { is_locked, ..row });
    }

    #[query]
    fn items(store: &dyn ReadStore, journal: String) -> Vec<u32> {
        JOURNALS.get(store, &journal).unwrap_or_default().items
    }
}

use journals::Module as Service;

pub struct Module;

impl Machine for Module {
    type Command = <Service as Machine>::Command;

    fn describe() -> Description {
        Service::describe()
    }

    fn api() -> Option<Api> {
        Service::api()
    }

    fn evaluate(
        session: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Self::Command>, Failure> {
        Self::evaluate_lazily(session, &|| context, store, request, documents)
    }

    /// Refuses its own route `/watch.json` and all unknown paths with the same status.
    fn evaluate_lazily(
        session: &Session,
        context: LazyContext<'_>,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Self::Command>, Failure> {
        if let Request::Http(http) = &request
            && !["/append", "/lock", "/items"].contains(&http.path.as_str())
        {
            let message = match http.path.as_str() {
                "/watch.json" => "its own route".to_owned(),
                unknown => format!("there is no path {unknown}"),
            };
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }
        Service::evaluate_lazily(session, context, store, request, documents)
    }

    fn http_failure(failure: &Failure) -> HttpAnswer {
        Service::http_failure(failure)
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Self::Command,
    ) -> Result<Reply, Failure> {
        Service::apply(context, store, command)
    }
}
