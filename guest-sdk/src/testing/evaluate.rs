//! Evaluates requests as a frontend does: in rounds, in turns, and again after a conflict.

use std::collections::BTreeSet;

use quorate_wire::{Body, Failure, HttpAnswer, HttpRequest, Reply, errors};

use super::documents::{DOCUMENTS_MAX, check_limits};
use super::harness::{Harness, packed};
use super::round::{Copied, Given};
use crate::machine::{Context, Document, Evaluation, Machine, Request, Then};
use crate::requests::EPILOGUE;
use crate::space::SpaceEffect;
use crate::turns::WAITING_MAX;

/// The maximum number of times that one request can ask for documents.
const ROUNDS_MAX: usize = 8;
/// The number of times that a request is evaluated again after a conflict.
const CONFLICTS_MAX: usize = 32;

/// The end of the rounds of one evaluation.
enum Ended<C> {
    /// The request needs the turn of this key.
    Waits(Vec<u8>),
    /// The result, and the indexes of the waiting requests that it serves.
    Decided(Result<Evaluation<C>, Failure>, BTreeSet<usize>),
}

impl<M: Machine> Harness<M> {
    /// Only evaluates a request, as a frontend does before it proposes a command. Reads the
    /// documents that the machine asks for, and gives it its [turn](crate::turns) at once. Spliced
    /// documents have their contents in the result.
    ///
    /// # Errors
    /// Returns the refusal of the machine.
    pub fn evaluate(&self, request: Request<'_>) -> Result<Evaluation<M::Command>, Failure> {
        self.copied.take();
        self.in_turn(request, &mut None, &[]).0
    }

    /// Returns the effect on a full disk that the last evaluation has
    /// [declared](crate::space::declare).
    pub fn space_effect(&self) -> Option<SpaceEffect> {
        self.space_effect.get()
    }

    /// Returns what the last request has copied, in all calls of `evaluate`.
    pub fn copied(&self) -> Copied {
        self.copied.get()
    }

    /// Returns the trips to the store that the last evaluation takes one after the other, on a
    /// frontend without documents in memory. Each has the locations that it reads or writes.
    pub fn trips(&self) -> Vec<Vec<String>> {
        self.trips.borrow().clone()
    }

    /// Sends HTTP requests that arrive together, and returns their answers in the same order. Those
    /// that need no [turn](crate::turns) run first. The others wait, and each sees those behind it.
    ///
    /// # Panics
    /// Also panics if a reply is no HTTP answer.
    pub fn http_together(&mut self, requests: &[HttpRequest]) -> Vec<HttpAnswer> {
        let (mut answers, mut queue) = (vec![None; requests.len()], Vec::new());
        for (index, request) in requests.iter().enumerate() {
            match self.rounds(Request::Http(request), None, &[]) {
                Ended::Waits(key) => queue.push((index, key)),
                Ended::Decided(..) => answers[index] = Some(self.http(request)),
            }
        }
        self.copied.take();
        while !queue.is_empty() {
            let (first, key) = queue.remove(0);
            let behind = queue.iter().filter(|(_, other)| *other == key).take(WAITING_MAX);
            let behind: Vec<usize> = behind.map(|(index, _)| *index).collect();
            let waiting: Vec<_> = behind.iter().map(|index| requests[*index].clone()).collect();
            let (result, served) = self.run(Request::Http(&requests[first]), Some(key), &waiting);
            let answer = Self::http_answer(result);
            for index in served.into_iter().map(|index| behind[index]).chain([first]) {
                answers[index] = Some(answer.clone());
            }
            queue.retain(|(index, _)| answers[*index].is_none());
        }
        answers.into_iter().flatten().collect()
    }

    pub(super) fn http_answer(result: Result<Reply, Failure>) -> HttpAnswer {
        match result {
            Ok(Reply { body: Body::Http(answer), .. }) => answer,
            Ok(reply) => panic!("expected an HTTP answer, got {reply:?}"),
            Err(failure) => M::http_failure(&failure),
        }
    }

    /// Runs a request to its end. Also returns which of the waiting requests share its answer.
    pub(super) fn run(
        &mut self,
        request: Request<'_>,
        mut turn: Option<Vec<u8>>,
        mut waiting: &[HttpRequest],
    ) -> (Result<Reply, Failure>, BTreeSet<usize>) {
        let mut conflicts = 0;
        loop {
            let (evaluated, served) = self.in_turn(request, &mut turn, waiting);
            let (result, may_repeat) = match evaluated {
                Ok(Evaluation::Command(command)) => (self.apply(&command), false),
                Ok(Evaluation::Write(writing)) if matches!(writing.then, Then::Command(_)) => {
                    (self.write(&writing), conflicts < CONFLICTS_MAX)
                }
                Ok(Evaluation::Write(writing)) => return (self.write(&writing), BTreeSet::new()),
                Ok(Evaluation::Reply(reply)) => return (Ok(packed(reply)), BTreeSet::new()),
                Ok(Evaluation::Listing(listing)) => return (self.list(listing), BTreeSet::new()),
                Ok(Evaluation::Read(_)) => unreachable!("the rounds read all documents"),
                Err(failure) => return (Err(failure), BTreeSet::new()),
            };
            match &result {
                Ok(_) => return (result, served),
                Err(why) if errors::CONFLICT.is(why) && may_repeat => conflicts += 1,
                Err(why) if !errors::CONFLICT.is(why) && !served.is_empty() => waiting = &[],
                Err(_) => return (result, BTreeSet::new()),
            }
        }
    }

    /// Evaluates a request, and again from its beginning if it takes a turn.
    fn in_turn(
        &self,
        request: Request<'_>,
        turn: &mut Option<Vec<u8>>,
        waiting: &[HttpRequest],
    ) -> (Result<Evaluation<M::Command>, Failure>, BTreeSet<usize>) {
        loop {
            match self.rounds(request, turn.as_deref(), waiting) {
                Ended::Waits(key) => *turn = Some(key),
                Ended::Decided(result, served) => return (result, served),
            }
        }
    }

    fn rounds(
        &self,
        request: Request<'_>,
        turn: Option<&[u8]>,
        waiting: &[HttpRequest],
    ) -> Ended<M::Command> {
        if let Err(refusal) = self.check_request(&self.caller, request) {
            return Ended::Decided(Err(refusal), BTreeSet::new());
        }

        // The documents as the host has them, and as the module gets them.
        let (mut documents, mut passed) = (Vec::new(), Vec::<Document>::new());
        // The documents of a tentative write. The seed stays the same while there are any.
        let (mut tentative, mut rounds, mut needed) = (Vec::new(), 0, 0);
        self.trips.take();
        while rounds <= ROUNDS_MAX {
            let evaluations = self.evaluations.get() + u64::from(tentative.is_empty());
            self.evaluations.set(evaluations);
            // Differs from the seeds of all commands.
            let native_seed = Some(super::seed(evaluations, u32::MAX));
            let context = Context { native_seed, ..self.context() };
            let store = self.reading().with(Given { documents: &documents, turn, waiting });
            let evaluated = M::evaluate(&self.session, &context, &store, request, &passed);
            let stays = |next: &String| evaluated.is_ok() || next.starts_with(EPILOGUE);
            self.follow_up.replace(store.follow_up().filter(stays));
            self.space_effect.set(store.space_effect.get());
            let asked = store.asked();
            self.count(asked.copied, &passed, evaluated.as_ref().ok());
            if let Some(key) = asked.turn {
                return Ended::Waits(key);
            }
            let result = evaluated.map(|evaluation| self.cleanups.note(store, evaluation));
            let wanted = result.as_ref().ok().and_then(|result| asked.reads(result));
            let mut trip = wanted.clone().unwrap_or_default();
            if let Ok(Evaluation::Write(writing)) = &result
                && writing.documents != tentative
            {
                if !std::mem::take(&mut tentative).is_empty() {
                    continue;
                }
                trip.extend(writing.documents.iter().map(|(location, _)| location.clone()));
                if wanted.is_some() {
                    tentative.clone_from(&writing.documents);
                }
            }
            self.trips.borrow_mut().extend((!trip.is_empty()).then_some(trip));
            let Some(wanted) = wanted else { return Ended::Decided(result, asked.served) };
            rounds += 1;
            for location in wanted {
                let how = asked.readings.get(&location).copied().unwrap_or_default();
                needed += usize::from(how.optional_bytes_max.is_none());
                check_limits((needed, DOCUMENTS_MAX), 0);
                match self.documents.read(location, how, &mut documents) {
                    Ok(document) => passed.push(document),
                    Err(failure) => return Ended::Decided(Err(failure), BTreeSet::new()),
                }
            }
        }
        panic!("documents were read more than {ROUNDS_MAX} times");
    }

    fn count(&self, more: Copied, passed: &[Document], result: Option<&Evaluation<M::Command>>) {
        let Copied { mut bytes_in, mut bytes_out } = self.copied.get();
        let contents = passed.iter().filter_map(|document| document.content.as_ref());
        bytes_in += more.bytes_in + contents.map(Vec::len).sum::<usize>();
        bytes_out += more.bytes_out;
        if let Some(Evaluation::Write(writing)) = result {
            bytes_out += writing.documents.iter().map(|(_, content)| content.len()).sum::<usize>();
        }
        self.copied.set(Copied { bytes_in, bytes_out });
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use crate::parts::{self, Part, Reading};
    use crate::testing::{Copied, Harness};
    use crate::*;

    const LENGTH: Table<u64, u64> = Table::new(1);

    /// Inserts the bodies of all waiting requests before the `]` of a document. `apply` refuses a
    /// command for more than three.
    struct Appender;

    impl Machine for Appender {
        type Command = u64;

        fn describe() -> Description {
            Description::new("appender", "1.0.0", 1)
        }

        fn evaluate(
            _: &Session,
            _: &Context,
            store: &dyn ReadStore,
            request: Request<'_>,
            documents: &[Document],
        ) -> Result<Evaluation<u64>, Failure> {
            let Request::Http(request) = request else { panic!("expected HTTP") };
            if !turns::take(store, b"list") {
                return Err(Failure::of(errors::BUSY, "the host drops this"));
            }
            let length = LENGTH.get(store, &0).unwrap_or(0);
            let old = format!("file:///own/{length}");
            if documents.is_empty() {
                parts::read_as(store, &old, Reading { is_held: true, ..Reading::default() });
                let optional = Reading { optional_bytes_max: Some(9), ..Reading::default() };
                parts::read_as(store, "file:///other/a", optional);
                return Ok(Evaluation::Read(vec![old, "file:///other/a".to_owned()]));
            }
            assert_eq!((&documents[0].content, &documents[1].content), (&Some(Vec::new()), &None));
            let mut bytes = request.body.clone();
            for (index, other) in turns::waiting(store).into_iter().enumerate() {
                bytes.extend(other.body);
                turns::serve(store, index);
            }
            let (size, added) = (parts::size(store, &old).unwrap(), bytes.len() as u64);
            let end = parts::find(store, &old, 1..size, b"]").unwrap();
            assert_eq!(parts::slice(store, &old, end..size), b"]");
            let copy = |range| Part::Copy { location: old.clone(), range };
            let new = format!("file:///own/{}", length + added);
            parts::splice(store, &new, vec![copy(0..end), Part::Bytes(bytes), copy(end..size)]);
            let (claims, owned) = Default::default();
            let (documents, then) = (vec![(new, Vec::new())], Then::Command(added));
            Ok(Evaluation::Write(Writing { claims, owned, documents, then }))
        }

        fn apply(_: &Context, store: &mut dyn WriteStore, added: u64) -> Result<Reply, Failure> {
            if added > 3 {
                return Err(Failure::of(errors::TOO_LARGE, "too many"));
            }
            let length = LENGTH.get(store, &0).unwrap_or(0) + added;
            LENGTH.put(store, &0, &length);
            Ok(Body::Http(HttpAnswer::new(200 + length as u16)).into())
        }
    }

    #[test]
    fn waiting_requests_share_a_splice_and_after_a_refusal_the_first_goes_alone() {
        let mut appender = Harness::<Appender>::new();
        appender.documents.claim("file:///own");
        appender.documents.put("file:///own/0", "[]");
        appender.documents.put("file:///other/a", "a");
        let post = |byte| HttpRequest { body: vec![byte], ..HttpRequest::default() };
        let answers = appender.http_together(&b"abcd".map(post));
        let statuses: Vec<_> = answers.iter().map(|answer| answer.status).collect();
        assert_eq!(statuses, [201, 204, 204, 204]);
        assert_eq!(appender.http(&post(b'e')).status, 205);
        assert_eq!(appender.documents.get("file:///own/5").unwrap(), b"[abcde]");
        assert_eq!(appender.copied(), Copied { bytes_in: 1, bytes_out: 1 });
    }
}
