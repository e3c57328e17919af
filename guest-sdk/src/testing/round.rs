//! Stands for the host in the functions of [`parts`](crate::parts) and [`turns`](crate::turns).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_wire::{Codec, HttpRequest};

use crate::machine::{Document, Evaluation, Then};
use crate::parts::{MEANWHILE, PARTS_MAX, Part, Reading};
use crate::turns::KEY_BYTES_MAX;

/// The data that the host has for one call of `evaluate`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Given<'a> {
    /// The documents that were read for the request, also the held ones with their contents.
    pub documents: &'a [Document],
    /// The key whose turn the request has.
    pub turn: Option<&'a [u8]>,
    /// The requests that wait for this turn.
    pub waiting: &'a [HttpRequest],
}

/// The wishes of one call of `evaluate`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Asked {
    /// The ways to read some locations.
    pub readings: BTreeMap<String, Reading>,
    /// The key whose turn the request must wait for. The result of the call does not count then.
    pub turn: Option<Vec<u8>>,
    /// The indexes of the waiting requests that the command serves.
    pub served: BTreeSet<usize>,
    /// The bytes of slices, waiting requests and new parts.
    pub copied: Copied,
}

impl Asked {
    /// Returns the locations that the host reads before it calls again, or `None` if the result of
    /// the call is final.
    pub fn reads<C>(&self, result: &Evaluation<C>) -> Option<Vec<String>> {
        match result {
            Evaluation::Read(wanted) => Some(wanted.clone()),
            Evaluation::Write(writing) if matches!(writing.then, Then::Reply(_)) => {
                let named = self.readings.keys().filter_map(|name| name.strip_prefix(MEANWHILE));
                Some(named.map(str::to_owned).collect::<Vec<_>>()).filter(|all| !all.is_empty())
            }
            _ => None,
        }
    }
}

/// The bytes of documents and of waiting requests that have passed between host and module.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Copied {
    /// Into the module. A document that is not held counts again in each call.
    pub bytes_in: usize,
    /// Out of the module.
    pub bytes_out: usize,
}

/// One call of `evaluate`.
#[doc(hidden)]
#[derive(Default)]
pub struct Round<'a> {
    pub(super) given: Given<'a>,
    pub(super) asked: RefCell<Asked>,
    /// The key whose turn the call has asked for, whether it has the turn or not.
    key: RefCell<Option<Vec<u8>>>,
    /// The number of parts so far, and the contents of the spliced documents.
    spliced: RefCell<(usize, BTreeMap<String, Vec<u8>>)>,
}

impl<'a> Round<'a> {
    fn content(&self, location: &str) -> Option<&'a [u8]> {
        let named = self.given.documents.iter().filter(|document| document.location == location);
        named.filter_map(|document| document.content.as_deref()).next()
    }

    fn range(&self, location: &str, range: Range<u64>) -> &'a [u8] {
        let Range { start, end } = range;
        let bytes = self.content(location).and_then(|all| all.get(start as usize..end as usize));
        bytes.unwrap_or_else(|| panic!("'{location}' was not read, or has no bytes {start}..{end}"))
    }

    pub(crate) fn read_as(&self, location: &str, how: Reading) {
        self.asked.borrow_mut().readings.insert(location.to_owned(), how);
    }

    pub(crate) fn size(&self, location: &str) -> Option<u64> {
        self.content(location).map(|content| content.len() as u64)
    }

    pub(crate) fn slice(&self, location: &str, range: Range<u64>) -> Vec<u8> {
        let bytes = self.range(location, range);
        self.asked.borrow_mut().copied.bytes_in += bytes.len();
        bytes.to_vec()
    }

    pub(crate) fn find(&self, location: &str, range: Range<u64>, bytes: &[u8]) -> Option<u64> {
        let (start, within) = (range.start, self.range(location, range));
        let found = (0..=within.len()).find(|at| within[*at..].starts_with(bytes));
        found.map(|at| start + at as u64)
    }

    pub(crate) fn splice(&self, location: &str, parts: Vec<Part>) {
        let (count, contents) = &mut *self.spliced.borrow_mut();
        *count += parts.len();
        assert!(*count <= PARTS_MAX, "a call spliced {count} parts");
        let mut content = Vec::new();
        for part in parts {
            match part {
                Part::Bytes(bytes) => {
                    self.asked.borrow_mut().copied.bytes_out += bytes.len();
                    content.extend(bytes);
                }
                Part::Copy { location, range } => content.extend(self.range(&location, range)),
            }
        }
        contents.insert(location.to_owned(), content);
    }

    pub(crate) fn take(&self, key: &[u8]) -> bool {
        assert!(key.len() <= KEY_BYTES_MAX, "the key of a turn has {} bytes", key.len());
        let is_first = *self.key.borrow_mut().get_or_insert_with(|| key.to_vec()) == key;
        assert!(is_first, "a request took a second turn");
        let has_turn = self.given.turn == Some(key);
        self.asked.borrow_mut().turn = (!has_turn).then(|| key.to_vec());
        has_turn
    }

    pub(crate) fn waiting(&self) -> Vec<HttpRequest> {
        let bytes = self.given.waiting.iter().map(|request| request.pack().len());
        self.asked.borrow_mut().copied.bytes_in += bytes.sum::<usize>();
        self.given.waiting.to_vec()
    }

    pub(crate) fn serve(&self, index: usize) {
        assert!(index < self.given.waiting.len(), "no request waits at index {index}");
        self.asked.borrow_mut().served.insert(index);
    }

    /// Gives the spliced documents of a result their contents.
    pub(super) fn fill<C>(&self, evaluation: &mut Evaluation<C>) {
        let Evaluation::Write(writing) = evaluation else { return };
        for (location, content) in &mut writing.documents {
            if let Some(spliced) = self.spliced.borrow_mut().1.remove(location) {
                assert!(content.is_empty(), "'{location}' is spliced and has a content");
                *content = spliced;
            }
        }
    }
}
