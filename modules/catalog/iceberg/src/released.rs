//! The catalog of Apache Iceberg, under the paths by which other crates reach its items.
//!
//! A table is a *metadata document*, a JSON file in the warehouse. Documents never change. A commit
//! writes a new one, and then a [`command`] replaces the [`Pointer`](model::Pointer) to the old one
//! in the replicated state.
//!
//! The types that are defined here are frozen, and the catalog itself does not use them. It has a
//! twin of each, which can grow. The functions here convert between both.

pub mod command;
pub mod maintenance;
pub mod metadata;
pub mod prepare;
pub mod restore;
pub mod rules;
pub mod twin;

pub use super::format::{names, refusal};
pub use super::front::inventory;
pub use super::state::{answer, delegation, history, model, outcome};
pub use crate::shared::digest;

/// Many writers on one table.
pub mod appends {
    pub use crate::prepare::appends::*;
    pub use crate::state::appends as model;
}

/// The URLs of folders.
pub mod folders {
    pub use crate::format::folders::*;
    pub use crate::state::owners::check_warehouse;
}

/// The earlier states of a catalog.
pub mod moments {
    pub use crate::front::moments as relation;
    pub use crate::state::moments::*;
}

/// Runs a command on every frontend, and checks everything again.
pub mod apply {
    use quorate_guest::{Context, Failure, Reply, WriteStore};

    use super::command::Command;
    use super::refusal::Refusal;
    use super::twin::twin;
    use crate::apply as product;
    pub use crate::apply::*;

    /// Runs a command at its position in the log.
    ///
    /// # Errors
    /// Fails if [`run`] refuses the command. Only commit rules and missing privileges are final.
    /// All other reasons were checked during the evaluation, so they are conflicts with a later
    /// change.
    pub fn logged(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Command,
    ) -> Result<Reply, Failure> {
        product::logged(context, store, twin(&command)?)
    }

    /// Runs one command.
    ///
    /// # Errors
    /// Returns the reason if the current state does not allow the command.
    pub fn run(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Command,
    ) -> Result<Reply, Refusal> {
        product::run(context, store, twin(&command)?)
    }
}

/// Tells subscribers and `quorate.changes` of a change.
pub mod changes {
    use quorate_guest::WriteStore;

    use super::metadata::Summary;
    use super::model::Object;
    use crate::shared::grants::Securable;
    use crate::shared::model::Stamp;
    use crate::state::changes as product;
    pub use crate::state::changes::*;

    /// A change of the Iceberg catalog.
    #[derive(Default)]
    pub struct Event<'a> {
        /// The change in a few words, for example `create table` or `append`.
        pub action: &'a str,
        /// The table or view after the change.
        pub object: Option<&'a Object>,
        /// The difference between its documents.
        pub summary: Option<&'a Summary>,
        /// The name that the object had before it was renamed.
        pub old_name: Option<&'a str>,
        /// The position that a restore goes back to, and the one before the restore.
        pub restored: Option<[&'a str; 2]>,
        /// The name of a commit rule, and its warning or what it is bound to.
        pub rule: Option<[&'a str; 2]>,
    }

    /// Emits an event about an object with this full name, and adds a row to the last changes.
    pub fn tell(
        store: &mut dyn WriteStore,
        author: (Stamp, &str),
        subject: (Securable, String),
        event: &Event<'_>,
    ) {
        let Event { action, object, summary, old_name, restored, rule } = *event;
        let summary = summary.map(Summary::own);
        let summary = summary.as_ref();
        product::tell(
            store,
            author,
            subject,
            &product::Event { action, object, summary, old_name, restored, rule },
        );
    }
}

/// Iceberg's REST protocol.
pub mod http {
    use quorate_guest::{Context, Document, Evaluation, HttpRequest, ReadStore, Reply};

    use super::command::Command;
    use super::twin::evaluation;
    use crate::front::http as product;
    pub use crate::front::http::*;

    /// Answers a request or turns it into a command.
    pub fn evaluate(
        context: &Context,
        store: &dyn ReadStore,
        request: &HttpRequest,
        documents: &[Document],
    ) -> Evaluation<Command> {
        let evaluated = evaluation(product::evaluate(context, store, request, documents));
        evaluated.unwrap_or_else(|why| Evaluation::Reply(Reply::http(failure(&why.into()))))
    }
}

/// The statements about Iceberg catalogs.
pub mod sql {
    pub use crate::front::sql::*;

    /// Creates, changes and drops catalogs.
    pub mod catalogs {
        use quorate_guest::{Evaluation, Failure};
        use quorate_sql::CreateCatalog;

        use super::super::command::Command;
        use super::super::twin::evaluation;
        use crate::front::sql::catalogs as product;
        pub use crate::front::sql::catalogs::*;
        use crate::shared::sql::Scope;

        /// Evaluates `CREATE EXTERNAL CATALOG`.
        ///
        /// # Errors
        /// Fails if the name is taken or invalid, or if a property is missing or secret.
        pub fn create(
            scope: &Scope<'_>,
            create: CreateCatalog,
        ) -> Result<Evaluation<Command>, Failure> {
            Ok(evaluation(product::create(scope, create)?)?)
        }
    }
}

/// The tables of the state, and the ways to look a name up.
pub mod keys {
    pub use crate::state::keys::*;
    pub use crate::state::sql_names::names_of;
}

/// The owners of folders.
pub mod owners {
    use quorate_guest::WriteStore;

    pub use crate::state::owners::*;
    use crate::state::{lifecycle, owners};

    /// Stores an owner with its folders. `None` removes the owner with its holds.
    pub fn save(store: &mut dyn WriteStore, id: u64, owner: Option<&Owner>) {
        match owner {
            Some(_) => owners::save(store, id, owner),
            None => lifecycle::forget_owner(store, id),
        }
    }
}

/// The jobs that remove what was dropped or has expired.
pub mod removal {
    pub use crate::state::lifecycle::jobs::{run, run_job, unstage};
    pub use crate::state::lifecycle::{content, forgotten as forget, lapsed as end};
    pub use crate::state::removal::*;
}
