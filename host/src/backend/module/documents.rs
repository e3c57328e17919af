//! Reads and writes the documents of a request, within limits.

use std::collections::BTreeMap;
use std::io::Read;
use std::time::Duration;

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use futures_util::future::{join, try_join_all};
use futures_util::{FutureExt, StreamExt, stream};
use quorate_wire::{Body, BodyPart, Delegation, Failure, HttpAnswer, Reply, errors};
use tokio::time::Instant;

use super::Services;
use crate::backend::blocking;
use crate::cluster::copies::COPY_TIME;
use crate::contract::PrefixedCall;
use crate::documents::{DOCUMENT_BYTES_MAX, OPTIONAL_TIME, SURVEY_TIME, Tentative};
use crate::documents::{READS_MAX, unknown_delegation};
use crate::session::trace::TimedStage;
use crate::session::{Request, StatementContext};
use crate::wasm::{Document, ReadAs, Writing};

/// Maximum number of documents that the evaluation of one request can need, that it can write, and
/// that an answer can contain. Also the maximum number of folders that it can claim.
const DOCUMENTS_MAX: usize = 256;
/// Maximum number of bytes of the documents that the evaluation of one request can read, and of
/// those that it can write. The module needs memory for both, and for its work.
const BYTES_MAX: usize = 2 * DOCUMENT_BYTES_MAX;

/// Maximum number of bytes of the optional documents of one request. Further ones count as absent.
const OPTIONAL_BYTES_MAX: usize = 128 << 20;
/// Maximum number of optional documents that one request reads at once if all of them could exceed
/// these bytes, and of its surveys.
const OPTIONAL_PARALLEL_MAX: usize = 16;

/// The advice for a request beyond these limits.
const ADVICE: &str = "use fewer objects in one request";

/// The first bytes of gzip, with which no JSON begins.
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// The documents that were written for a command.
#[derive(Default)]
pub struct Written {
    /// Locations and contents.
    pub documents: Vec<(String, Bytes)>,
    /// The locations of those that did not exist before. Only these may be deleted.
    own: Vec<String>,
    /// The locations of older documents, which are deleted if the command is applied.
    deletions: Vec<String>,
    /// The locations of the documents that the new ones replace in memory.
    pub sources: Vec<String>,
    /// The locations of the new ones that the module reads as optional. Others get no copy of them.
    pub optional: Vec<String>,
}

impl Written {
    /// Returns the same documents, without the right to delete any.
    pub fn for_answers(&self) -> Self {
        Self { documents: self.documents.clone(), ..Self::default() }
    }
}

/// The documents that the evaluation of a request has read.
#[derive(Default)]
pub struct Reading {
    /// The documents with their contents.
    pub all: Vec<Document>,
    /// The same as the module gets them: held ones are empty.
    pub passed: Vec<Document>,
    /// The indexes of those that exist, and that the request cannot do without.
    needed: Vec<usize>,
    optional_count: usize,
    bytes: usize,
    optional_bytes: usize,
}

impl Reading {
    fn needed(&self) -> impl Iterator<Item = &String> {
        self.needed.iter().map(|at| &self.all[*at].location)
    }

    /// Returns the needed documents that lie beside a new one, as its earlier version does.
    pub fn replaced_by(&self, new: &[(String, Bytes)]) -> Vec<String> {
        fn folder(location: &str) -> Option<&str> {
            Some(location.rsplit_once('/')?.0)
        }
        let is_beside = |old: &&String| new.iter().any(|(new, _)| folder(new) == folder(old));
        self.needed().filter(is_beside).cloned().collect()
    }

    fn add(
        &mut self,
        location: String,
        mut content: Option<Bytes>,
        how: ReadAs,
    ) -> Result<(), Failure> {
        let bytes = content.as_ref().map_or(0, Bytes::len);
        self.optional_count += usize::from(how.optional_bytes_max.is_some());
        if how.optional_bytes_max.is_none() {
            self.bytes += bytes;
            check_bytes("read", self.bytes)?;
            if content.is_some() && !PrefixedCall::SurveyFolder.is_made_by(&location) {
                self.needed.push(self.all.len());
            }
        } else if self.optional_bytes + bytes <= OPTIONAL_BYTES_MAX {
            self.optional_bytes += bytes;
        } else {
            content = None;
        }
        let passed = content.clone().map(|all| if how.is_held { Bytes::new() } else { all });
        self.passed.push(Document { location: location.clone(), content: passed });
        self.all.push(Document { location, content });
        Ok(())
    }
}

/// Returns the deadline of a wait that a request can do without. The request keeps at least half of
/// its time for its work.
pub(super) fn within(time_max: Duration, deadline: Instant) -> Instant {
    let now = Instant::now();
    now + time_max.min(deadline.saturating_duration_since(now) / 2)
}

fn check_count(what: &str, count: usize, count_max: usize) -> Result<(), Failure> {
    if count <= count_max {
        return Ok(());
    }
    let message =
        format!("the request must {what} {count} external files, at most {count_max}; {ADVICE}");
    Err(Failure::of(errors::MEMORY_LIMIT, message))
}

fn check_bytes(what: &str, bytes: usize) -> Result<(), Failure> {
    if bytes <= BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the request must {what} external files with {bytes} bytes, at most {BYTES_MAX}; {ADVICE}"
    );
    Err(Failure::of(errors::MEMORY_LIMIT, message))
}

/// Returns the error for a document that the state names and that does not exist.
pub fn missing(location: &str) -> Failure {
    let message = format!("the file {location} is missing in its storage");
    Failure::of(errors::MISSING_DOCUMENT, message)
}

/// Returns the error for a command that has run, but whose answer contains a document that cannot
/// be read.
pub fn unanswered(failure: &Failure) -> Failure {
    let message = format!(
        "the change was made, but its answer cannot be sent: {}. Read the object again",
        failure.message
    );
    Failure::of(errors::OUTCOME_UNKNOWN, message)
}

impl Services {
    /// Reads the documents that the module has asked for.
    pub(super) async fn read(
        &self,
        context: &StatementContext,
        request: &Request,
        wanted: Vec<String>,
        readings: &BTreeMap<String, ReadAs>,
        reading: &mut Reading,
    ) -> Result<(), Failure> {
        let _stage = TimedStage::ReadFiles.enter();
        let count = reading.all.len() + wanted.len();
        check_count("read", count, READS_MAX)?;
        let how = |location: &str| readings.get(location).copied().unwrap_or_default();
        let (mut needed, mut optional, mut folders) = (Vec::new(), Vec::new(), Vec::new());
        for location in &wanted {
            match (how(location).optional_bytes_max, PrefixedCall::SurveyFolder.argument(location))
            {
                (Some(bytes_max), _) => optional.push((location.clone(), bytes_max)),
                (None, Some(folder)) => folders.push(folder.to_owned()),
                (None, None) => needed.push(location.clone()),
            }
        }
        check_count("read", count - reading.optional_count - optional.len(), DOCUMENTS_MAX)?;
        let is_known = optional.iter().all(|(at, _)| self.documents.knows_folder_of(at));
        let anew = readings.keys().filter_map(|name| PrefixedCall::ReadAnew.argument(name));
        self.documents.uncache(&anew.map(str::to_owned).collect::<Vec<_>>());
        let read = self.documents.read(&needed, context.deadline);
        // The user of a statement has chosen its time limit, so a slow store only takes longer.
        // Other clients soon give up, and need a quick answer.
        let time_max = if request.text().is_some() { Duration::MAX } else { OPTIONAL_TIME };
        let optional = self.read_optional(&optional, time_max, context.deadline);
        let (needed, mut optional) = if is_known {
            let (needed, optional) = join(read, optional).await;
            (needed?, optional)
        } else {
            // The other documents may lead this frontend to the folder.
            let read = read.await?;
            let found = needed.iter().zip(&read).filter_map(|(at, one)| one.as_ref().and(Some(at)));
            let found: Vec<_> = found.chain(reading.needed()).collect();
            for document in found {
                self.documents.find_folder_of(document, context.deadline).await?;
            }
            (read, optional.await)
        };
        // The documents are charged already, even beyond the limit.
        if self.memory.check().is_err() {
            optional.clear();
            self.memory.check()?;
        }
        let (mut needed, mut optional) = (needed.into_iter(), optional.into_iter());
        let mut surveys = self.survey_folders(&folders, context.deadline).await.into_iter();
        for location in wanted {
            let how = how(&location);
            let from = match how.optional_bytes_max {
                Some(_) => &mut optional,
                None if PrefixedCall::SurveyFolder.is_made_by(&location) => &mut surveys,
                None => &mut needed,
            };
            reading.add(location, from.next().flatten(), how)?;
        }
        Ok(())
    }

    /// Returns a document without bytes for each folder that is surely empty.
    async fn survey_folders(&self, folders: &[String], deadline: Instant) -> Vec<Option<Bytes>> {
        if folders.is_empty() {
            return Vec::new();
        }
        let (deadline, mut surveys) = (within(SURVEY_TIME, deadline), Vec::new());
        for folder in folders {
            let survey = self.documents.is_empty_folder(folder, deadline);
            surveys.push(survey.map(|is_empty| is_empty.then(Bytes::new)).boxed());
        }
        stream::iter(surveys).buffered(OPTIONAL_PARALLEL_MAX).collect().await
    }

    /// Returns the contents of optional documents, given their locations and maximum sizes. They
    /// are read in portions, each within `time_max`. The documents beyond the limit of bytes, or
    /// after a portion that was late, are left out at the end.
    async fn read_optional(
        &self,
        wanted: &[(String, u64)],
        time_max: Duration,
        deadline: Instant,
    ) -> Vec<Option<Bytes>> {
        let (mut contents, mut bytes) = (Vec::new(), 0);
        for portion in wanted.chunks(DOCUMENTS_MAX) {
            let deadline = within(time_max, deadline);
            let (mut reads, mut room) = (Vec::new(), bytes);
            for (location, bytes_max) in portion {
                let bytes_max = (*bytes_max).min(OPTIONAL_BYTES_MAX as u64) as usize;
                room += bytes_max;
                reads.push(self.documents.read_optional(location, bytes_max, deadline).boxed());
            }
            let count =
                if room <= OPTIONAL_BYTES_MAX { DOCUMENTS_MAX } else { OPTIONAL_PARALLEL_MAX };
            let mut reads = stream::iter(reads).buffered(count);
            while bytes < OPTIONAL_BYTES_MAX
                && let Some(content) = reads.next().await
            {
                bytes += content.as_ref().map_or(0, Bytes::len);
                contents.push(content);
            }
            if Instant::now() >= deadline {
                break;
            }
        }
        contents
    }

    /// Checks the limits for new documents, and charges their memory.
    pub(super) fn charged(
        &self,
        documents: &[(String, Bytes)],
    ) -> Result<Vec<(String, Bytes)>, Failure> {
        check_count("write", documents.len(), DOCUMENTS_MAX)?;
        let bytes = documents.iter().map(|(_, content)| content.len()).sum();
        check_bytes("write", bytes)?;
        let charged = documents
            .iter()
            .map(|(location, content)| (location.clone(), self.documents.charged(content.clone())));
        let documents: Vec<_> = charged.collect();
        if !documents.is_empty() {
            // They are charged already, even beyond the limit.
            self.memory.check()?;
        }
        Ok(documents)
    }

    /// Claims folders and writes new documents. All are durable when this returns. `begun` has the
    /// same documents.
    pub(super) async fn write(
        &self,
        context: &StatementContext,
        Writing { claims, owned, documents, deletions, .. }: &Writing,
        begun: Option<Tentative>,
    ) -> Result<Written, Failure> {
        let _stage = TimedStage::WriteFiles.enter();
        check_count("write", claims.len().max(owned.len()), DOCUMENTS_MAX)?;
        let documents = match &begun {
            Some(begun) => begun.documents.clone(),
            None => self.charged(documents)?,
        };
        let deadline = context.deadline;
        try_join_all(claims.iter().map(|folder| self.documents.claim(folder, deadline))).await?;
        let owned = owned.iter().map(|folder| self.documents.refuse_foreign(folder, deadline));
        try_join_all(owned).await?;
        let own = match begun {
            Some(begun) => begun.keep().await?,
            None if documents.is_empty() => Vec::new(),
            None => self.documents.write(documents.clone(), deadline).await?,
        };
        Ok(Written { documents, own, deletions: deletions.clone(), ..Written::default() })
    }

    /// Sends the documents of an applied command to the other frontends, unless they are on a disk.
    pub(super) async fn send_copies(&self, context: &StatementContext, written: &Written) {
        let is_wanted = |at: &String| {
            !at.starts_with("file:") && !at.ends_with('/') && !written.optional.contains(at)
        };
        let new: Vec<_> = written.documents.iter().filter(|(at, _)| is_wanted(at)).collect();
        if !new.is_empty() {
            let outdated = [&written.sources[..], &written.deletions].concat();
            let deadline = within(COPY_TIME, context.deadline);
            Box::pin(self.copies.send(new, outdated, deadline)).await;
        }
    }

    /// Lets go of the documents that an applied command has replaced.
    pub(super) fn clean_up(&self, written: Written) {
        self.documents.uncache(&written.sources);
        self.documents.delete_needless(written.deletions);
    }

    /// Deletes the documents of a command that has surely changed nothing.
    pub fn discard(&self, written: &Written) {
        self.documents.discard(written.own.clone());
    }

    /// Returns the contents of the documents and the keys in an HTTP answer, in the order of its
    /// parts. The inner error is the location of a document that does not exist. Clients of other
    /// protocols get the answer as the module has encoded it, without documents and keys.
    pub(super) async fn contents(
        &self,
        context: &StatementContext,
        request: &Request,
        reply: &Reply,
        written: &[(String, Bytes)],
    ) -> Result<Result<Vec<Bytes>, String>, Failure> {
        match &reply.body {
            Body::Http(answer) if request.is_http() => {
                let _stage = TimedStage::ReadFiles.enter();
                Box::pin(self.contents_of(context, answer, written)).await
            }
            _ => Ok(Ok(Vec::new())),
        }
    }

    async fn contents_of(
        &self,
        context: &StatementContext,
        answer: &HttpAnswer,
        written: &[(String, Bytes)],
    ) -> Result<Result<Vec<Bytes>, String>, Failure> {
        let parts = answer.body.iter().filter(|part| !matches!(part, BodyPart::Bytes(_)));
        let parts: Vec<_> = parts.collect();
        check_count("return", parts.len(), DOCUMENTS_MAX)?;
        let in_hand = |location: &String| {
            let written = written.iter().find(|(written, _)| written == location);
            written.map(|(_, content)| content.clone())
        };
        let unknown = parts.iter().filter_map(|part| match part {
            BodyPart::Document(location) if in_hand(location).is_none() => Some(location.clone()),
            _ => None,
        });
        let unknown: Vec<_> = unknown.collect();
        let read = match unknown.is_empty() {
            true => Vec::new(),
            false => self.documents.read(&unknown, context.deadline).await?,
        };
        let is_json = answer.headers.iter().any(|header| {
            header.name.eq_ignore_ascii_case("content-type")
                && header.value.starts_with("application/json")
        });
        let (mut read, mut contents) = (read.into_iter(), Vec::new());
        for part in parts {
            contents.push(match part {
                BodyPart::Bytes(_) => continue,
                BodyPart::Document(location) => {
                    match in_hand(location).or_else(|| read.next().flatten()) {
                        Some(content) if is_json && content.starts_with(&GZIP) => {
                            let plain = blocking(&self.cluster, move || decompressed(&content));
                            self.documents.decompressed(location, plain).await?
                        }
                        Some(content) => content,
                        None => return Ok(Err(location.clone())),
                    }
                }
                BodyPart::Keys { .. } => {
                    let wanted = Delegation::of(part).ok_or_else(unknown_delegation)?;
                    // The warehouse may be older than this rule, or than a line in `fe.conf`.
                    for folder in wanted.folders() {
                        self.documents.refuse_backups(folder).await?;
                    }
                    let users = self.cluster.machine().view().accounts().acting(&context.caller);
                    self.engine_keys.delegate(&wanted, &users, context.deadline).await?
                }
            });
        }
        Ok(Ok(contents))
    }
}

/// Returns the content of a document that is compressed with gzip.
fn decompressed(content: &[u8]) -> Result<Bytes, Failure> {
    let mut plain = Vec::new();
    let mut decoder = MultiGzDecoder::new(content).take(DOCUMENT_BYTES_MAX as u64 + 1);
    match decoder.read_to_end(&mut plain) {
        Ok(bytes) if bytes <= DOCUMENT_BYTES_MAX => Ok(plain.into()),
        Ok(_) => {
            let message = format!("a compressed file has more than {DOCUMENT_BYTES_MAX} bytes");
            Err(Failure::of(errors::TOO_LARGE, message))
        }
        Err(error) => {
            Err(Failure::of(errors::OTHER, format!("a compressed file is damaged: {error}")))
        }
    }
}
