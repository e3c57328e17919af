//! Collects the documents that `evaluate` wants deleted, and deletes them as the host does.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use quorate_wire::Codec;

use super::documents::MemoryDocuments;
use super::requests::History;
use super::round::{Asked, Given, Round};
use crate::documents::{DELETIONS_MAX, LOCATION_BYTES_MAX};
use crate::machine::{Evaluation, Then, Writing};
use crate::requests::{EPILOGUE, FOLLOW_UP_BYTES_MAX};
use crate::rules::Verdict;
use crate::space::SpaceEffect;
use crate::store::{Page, ReadStore};

/// The store for one call of `evaluate` without a [`Harness`](super::Harness). It accepts
/// [`delete_after_command`](crate::documents::delete_after_command), and the functions of
/// [`requests`](crate::requests), [`parts`](crate::parts) and [`turns`](crate::turns), which panic
/// on other stores.
pub struct EvaluationStore<'a> {
    store: &'a dyn ReadStore,
    named: RefCell<Vec<String>>,
    follow_up: RefCell<Option<String>>,
    pub(super) space_effect: Cell<Option<SpaceEffect>>,
    history: History,
    round: Round<'a>,
}

impl<'a> EvaluationStore<'a> {
    /// Creates a store that reads `store`.
    pub fn new(store: &'a dyn ReadStore) -> Self {
        let (named, follow_up, space_effect, history, round) = Default::default();
        Self { store, named, follow_up, space_effect, history, round }
    }

    /// Sets the documents and the turn of the request.
    #[must_use]
    pub fn with(mut self, given: Given<'a>) -> Self {
        self.round.given = given;
        self
    }

    /// Returns what the call has asked of the host so far.
    pub fn asked(&self) -> Asked {
        self.round.asked.borrow().clone()
    }

    /// Sets the generation and the positions that the call knows.
    #[must_use]
    pub fn with_history(self, history: History) -> Self {
        Self { history, ..self }
    }

    /// Returns the statement that the call has named as its follow-up.
    pub fn follow_up(&self) -> Option<String> {
        self.follow_up.borrow().clone()
    }

    /// Returns the result of the call as the host takes it, and the documents that the host deletes
    /// if its command is applied.
    pub fn finish<C>(self, mut evaluation: Evaluation<C>) -> (Evaluation<C>, Vec<String>) {
        self.round.fill(&mut evaluation);
        let mut named = self.named.into_inner();
        match evaluation {
            Evaluation::Command(command) if !named.is_empty() => {
                let (claims, owned, documents) = Default::default();
                let then = Then::Command(command);
                (Evaluation::Write(Writing { claims, owned, documents, then }), named)
            }
            Evaluation::Write(writing) if matches!(writing.then, Then::Command(_)) => {
                named.retain(|location| writing.documents.iter().all(|(new, _)| new != location));
                (Evaluation::Write(writing), named)
            }
            other => (other, Vec::new()),
        }
    }
}

impl ReadStore for EvaluationStore<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.store.get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        self.store.get_many(keys)
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        self.store.scan(low, high, reverse, max_rows)
    }

    fn native_delete_after_command(&self, location: &str) {
        let mut named = self.named.borrow_mut();
        assert!(named.len() < DELETIONS_MAX, "more than {DELETIONS_MAX} documents to delete");
        assert!(location.len() <= LOCATION_BYTES_MAX, "a location of {} bytes", location.len());
        named.push(location.to_owned());
    }

    fn native_judge(&self, rule: &str, change: &str, settings: &[(String, String)]) -> Verdict {
        self.store.native_judge(rule, change, settings)
    }

    fn native_clock(&self) -> (Option<u64>, Option<crate::clock::Reset>) {
        self.store.native_clock()
    }

    fn native_round(&self) -> &Round<'_> {
        &self.round
    }

    fn native_continue_with(&self, statement: &str) {
        assert!(statement.len() <= FOLLOW_UP_BYTES_MAX, "a follow-up of {} bytes", statement.len());
        self.follow_up.replace(Some(statement.to_owned()));
    }

    fn native_end_with(&self, statement: &str) {
        self.native_continue_with(&format!("{EPILOGUE}{statement}"));
    }

    fn native_declare_space(&self, effect: SpaceEffect) {
        self.space_effect.set(Some(effect));
    }

    fn native_history(&self) -> &History {
        &self.history
    }
}

/// The documents to delete, by the packed command of their latest evaluation.
#[derive(Default)]
pub(super) struct Cleanups(RefCell<BTreeMap<Vec<u8>, Vec<String>>>);

impl Cleanups {
    /// Keeps the names of a call for its command.
    pub fn note<C: Codec>(
        &self,
        store: EvaluationStore<'_>,
        evaluation: Evaluation<C>,
    ) -> Evaluation<C> {
        let (evaluation, named) = store.finish(evaluation);
        if let Evaluation::Write(Writing { then: Then::Command(command), .. }) = &evaluation {
            match named.is_empty() {
                true => self.0.borrow_mut().remove(&command.pack()),
                false => self.0.borrow_mut().insert(command.pack(), named),
            };
        }
        evaluation
    }

    /// Deletes the documents of a command that was applied, if they are in claimed folders.
    pub fn run(&self, command: &impl Codec, documents: &mut MemoryDocuments) {
        for location in self.0.borrow_mut().remove(&command.pack()).unwrap_or_default() {
            if documents.is_claimed(&location) {
                documents.remove(&location);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use crate::documents::delete_after_command;
    use crate::testing::Harness;
    use crate::*;

    /// A machine for `VERB location`, which wants the document deleted.
    struct Cleaner;

    impl Machine for Cleaner {
        type Command = String;

        fn describe() -> Description {
            Description::new("cleaner", "1.0.0", 1)
        }

        fn evaluate(
            _: &Session,
            _: &Context,
            store: &dyn ReadStore,
            request: Request<'_>,
            _: &[Document],
        ) -> Result<Evaluation<String>, Failure> {
            let Request::Text(text) = request else { panic!("expected text") };
            let (verb, location) = text.split_once(' ').unwrap();
            delete_after_command(store, location);
            Ok(match verb {
                "ANSWER" => Evaluation::Reply(Reply::done()),
                "WRITE" => Evaluation::Write(Writing {
                    claims: Vec::new(),
                    owned: Vec::new(),
                    documents: vec![(location.to_owned(), Vec::new())],
                    then: Then::Command(verb.to_owned()),
                }),
                _ => Evaluation::Command(verb.to_owned()),
            })
        }

        fn apply(_: &Context, store: &mut dyn WriteStore, verb: String) -> Result<Reply, Failure> {
            match verb.as_str() {
                "REFUSE" => return Err(Failure::of(errors::CONFLICT, "refused")),
                "LATE" => delete_after_command(store, "file:///own/a"),
                _ => {}
            }
            Ok(Reply::done())
        }
    }

    #[test]
    fn a_document_is_deleted_only_after_its_command_and_in_a_claimed_folder() {
        let mut cleaner = Harness::<Cleaner>::new();
        cleaner.documents.claim("file:///own");
        cleaner.documents.put("file:///own/a", "a");
        cleaner.documents.put("file:///other/b", "b");
        cleaner.text("ANSWER file:///own/a").unwrap();
        cleaner.text("REFUSE file:///own/a").unwrap_err();
        cleaner.text("APPLY file:///other/b").unwrap();
        cleaner.text("WRITE file:///own/c").unwrap();
        assert_eq!(cleaner.documents.iter().count(), 3);
        cleaner.text("APPLY file:///own/a").unwrap();
        let left: Vec<_> = cleaner.documents.iter().map(|(location, _)| location).collect();
        assert_eq!(left, ["file:///other/b", "file:///own/c"]);
    }

    #[test]
    #[should_panic(expected = "only `evaluate`")]
    fn a_command_cannot_name_documents() {
        let _ = Harness::<Cleaner>::new().apply(&"LATE".to_owned());
    }
}
