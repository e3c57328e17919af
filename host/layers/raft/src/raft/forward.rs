//! Forwards commands to the leader from the frontends that do not lead.
//!
//! Each frontend that does not lead has one gRPC stream to the leader. A request contains a group
//! of commands that fits into one log entry. The leader queues the group together with the commands
//! of its own clients, and replies when all commands of the group have an outcome. If the stream
//! breaks, unanswered commands have an unknown outcome, and their proposers send them again with
//! the same request ids.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{Stream, StreamExt, stream};
use quorate_wire::{Codec, DecodeError, Failure, errors};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::leadership::Leadership;
use super::network::Remote;
use super::probe::Unanswered;
use super::proposer::{Answer, ProposalBatch, ProposalClass, Queue};
use super::receipts::{Flow, is_receipt};
use super::stages::WriteStages;
use crate::proto::peer::{Fate, ForwardReply, ForwardRequest};
use crate::proto::release_0_6;
use crate::types::{
    Action, Command, ENTRY_BYTES_MAX, ENTRY_COMMANDS_MAX, HostCommand, Lsn, Outcome, Rejection,
};

/// Maximum number of groups of commands that a frontend has sent to the leader and that are not
/// answered yet. Further commands wait and form the next group. With one group, the first client
/// that sends its next command would keep all others from reaching the leader's next entry.
pub(super) const GROUPS_MAX: usize = 4;
/// Maximum number of bytes of outcomes in one message. The outcomes of a group may need several
/// messages.
const PART_BYTES_MAX: usize = 4 << 20;
/// Maximum number of bytes of the outcomes of a group. The replies of one log entry have at most 64
/// MiB; the rest is for their encoding and for error messages.
const OUTCOMES_BYTES_MAX: usize = 128 << 20;
/// Longest wait until the leader accepts the stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// The gRPC stream on which this frontend sends commands to the leader and receives their outcomes.
pub(super) struct Link {
    requests: mpsc::Sender<ForwardRequest>,
    replies: Streaming<ForwardReply>,
    /// The groups that the leader has not answered yet: when each was sent, the number of its
    /// commands and of their bytes, and the proposers who wait for their outcomes.
    pending: BTreeMap<u64, (Instant, usize, usize, ProposalBatch)>,
    unanswered: Arc<Unanswered>,
    flow: Flow,
    groups: u64,
    /// The encoded outcomes of a group that have arrived so far, while more messages of the same
    /// reply are due.
    outcomes: Vec<u8>,
    stages: Arc<WriteStages>,
}

impl Link {
    /// Opens the stream. Fails if the leader does not accept it in time.
    pub async fn open(
        leader: &Remote,
        stages: Arc<WriteStages>,
        unanswered: Arc<Unanswered>,
    ) -> Result<Self, Status> {
        let (requests, queue) = mpsc::channel(GROUPS_MAX);
        let mut client = leader.bulk.clone();
        let call = client.forward(leader.upload(ReceiverStream::new(queue)));
        let replies = timeout(leader.round_trips.patience(OPEN_TIMEOUT), call)
            .await
            .map_err(|_| Status::unavailable("the leader did not accept the stream"))??
            .into_inner();
        let (pending, outcomes) = (BTreeMap::new(), Vec::new());
        Ok(Self {
            requests,
            replies,
            pending,
            unanswered,
            flow: leader.flow.clone(),
            groups: 0,
            outcomes,
            stages,
        })
    }

    /// Returns the number of groups of commands that the leader has not answered yet.
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Sends a group of commands to the leader. Returns false if the stream is broken; then the
    /// group was not sent.
    pub async fn submit(&mut self, mut batch: ProposalBatch) -> bool {
        let Ok(slot) = self.requests.reserve().await else {
            batch.refuse(&Answer::NotAppended);
            return false;
        };
        self.groups += 1;
        let commands = mem::take(&mut batch.commands);
        let (first_attempt, insists) = (batch.first_attempt, batch.insists);
        let bytes = commands.iter().map(Bytes::len).sum();
        self.unanswered.sent(bytes);
        self.pending.insert(self.groups, (Instant::now(), commands.len(), bytes, batch));
        let request = ForwardRequest { group: self.groups, commands, first_attempt, insists };
        slot.send(release_0_6::forward_out(request));
        true
    }

    /// Waits until the leader answers a group of commands, and delivers the outcomes to the
    /// proposers. Returns the number of commands, or `None` if the stream is broken or the reply is
    /// invalid. Cancel safe.
    pub async fn settle(&mut self) -> Option<usize> {
        let reply = loop {
            let reply = match self.replies.message().await {
                Ok(Some(reply)) if is_receipt(&reply) => {
                    self.flow.note();
                    self.unanswered.answered(usize::MAX);
                    continue;
                }
                Ok(Some(reply)) => reply,
                Ok(None) => return None,
                Err(status) => {
                    crate::logging::debug!(%status, "the stream to the leader broke");
                    return None;
                }
            };
            if self.outcomes.len() + reply.outcomes.len() > OUTCOMES_BYTES_MAX {
                crate::logging::error!(
                    "the leader's reply has more than {OUTCOMES_BYTES_MAX} bytes; clients are told \
                     that the outcome is unknown"
                );
                return None;
            }
            self.outcomes.extend_from_slice(&reply.outcomes);
            if !reply.more {
                break reply;
            }
        };
        let outcomes = mem::take(&mut self.outcomes);
        let (sent, commands, bytes, batch) = self.pending.remove(&reply.group)?;
        self.unanswered.answered(bytes);
        self.stages.forward.record(sent.elapsed());
        match reply.fate() {
            Fate::Unknown => drop(batch),
            Fate::NotAppended => batch.refuse(&Answer::NotAppended),
            Fate::NoSpace => batch.refuse(&Answer::NoSpace),
            Fate::Unconfirmed => batch.refuse(&Answer::Unconfirmed),
            Fate::Answered => match Vec::<(Lsn, Outcome)>::unpack(&outcomes) {
                Ok(outcomes) => batch.answer(&outcomes.into()),
                Err(error) => {
                    crate::logging::error!(
                        %error,
                        "the leader's reply is malformed; clients are told that the outcome is \
                         unknown"
                    );
                    return None;
                }
            },
        }
        Some(commands)
    }
}

/// Serves a stream on the leader: queues the groups in the order of arrival, and replies to each
/// when all of its commands have an outcome.
pub(super) fn serve(
    requests: Streaming<ForwardRequest>,
    queue: Arc<Queue>,
    leadership: watch::Receiver<Leadership>,
    confirmed: Option<Confirmed>,
) -> impl Stream<Item = Result<ForwardReply, Status>> + Send {
    requests
        .map(move |request| {
            let queued = request.and_then(|request| accept(request, &queue, &leadership));
            let confirmed = confirmed.clone();
            async move {
                let Accepted { group, queued, unknown, answer } = queued?;
                let (fate, outcomes) = match answer.await {
                    Ok(Answer::Outcomes { all, first }) => {
                        let outcomes = &all[first..first + queued];
                        // A digest barrier delays outcomes that depend on the state. The rejection
                        // `ModuleChanged` does not, so it need not wait.
                        let delayed = outcomes.iter().filter(|(_, outcome)| {
                            *outcome != Outcome::Rejected(Rejection::ModuleChanged)
                        });
                        let newest = delayed.map(|(lsn, _)| *lsn).max();
                        let is_confirmed = match confirmed.zip(newest) {
                            Some((confirmed, newest)) => confirmed(newest).await,
                            None => true,
                        };
                        match is_confirmed {
                            true => (Fate::Answered, pack(outcomes, unknown)),
                            false => (Fate::Unconfirmed, Bytes::new()),
                        }
                    }
                    Ok(Answer::NotAppended) => (Fate::NotAppended, Bytes::new()),
                    Ok(Answer::NoSpace) => (Fate::NoSpace, Bytes::new()),
                    Ok(Answer::Unconfirmed) => (Fate::Unconfirmed, Bytes::new()),
                    Err(_unanswered) => (Fate::Unknown, Bytes::new()),
                };
                Ok(ForwardReply { group, fate: fate.into(), outcomes, more: false })
            }
        })
        .buffer_unordered(GROUPS_MAX)
        .flat_map(|reply| match reply {
            Ok(reply) => stream::iter(parts(reply).into_iter().map(Ok).collect::<Vec<_>>()),
            Err(status) => stream::iter(vec![Err(status)]),
        })
}

/// Divides a reply into messages with at most [`PART_BYTES_MAX`] of outcomes each.
fn parts(mut reply: ForwardReply) -> Vec<ForwardReply> {
    let mut parts = Vec::new();
    while reply.outcomes.len() > PART_BYTES_MAX {
        let outcomes = reply.outcomes.split_to(PART_BYTES_MAX);
        parts.push(ForwardReply { outcomes, more: true, ..reply });
    }
    parts.push(reply);
    parts
}

/// Waits until a majority of the voters has the same state digest at every digest barrier up to an
/// LSN. Returns whether that happened in time. Only then may clients get outcomes up to that LSN.
pub type Confirmed = Arc<dyn Fn(Lsn) -> BoxFuture<'static, bool> + Send + Sync>;

/// A group of commands from another frontend.
struct Accepted {
    group: u64,
    /// The number of commands that were queued.
    queued: usize,
    /// The commands that were not queued, because only a newer release knows them. Contains the
    /// place of each in the group, and its outcome.
    unknown: Vec<(usize, Outcome)>,
    answer: oneshot::Receiver<Answer>,
}

fn accept(
    request: ForwardRequest,
    queue: &Queue,
    leadership: &watch::Receiver<Leadership>,
) -> Result<Accepted, Status> {
    let request = release_0_6::forward_in(request);
    let commands = request.commands.len();
    let bytes: usize = request.commands.iter().map(Bytes::len).sum();
    if commands == 0 || commands > ENTRY_COMMANDS_MAX || bytes > ENTRY_BYTES_MAX {
        return Err(Status::invalid_argument(format!(
            "invalid group: {commands} commands, {bytes} bytes"
        )));
    }
    let mut refused = (!leadership.borrow().is_leader).then_some(Answer::NotAppended);
    let mut class: Option<ProposalClass> = None;
    let (mut known, mut unknown) = (Vec::with_capacity(commands), Vec::new());
    for (place, command) in request.commands.into_iter().enumerate() {
        let own = match Command::unpack_shared(&command).map(|command| command.action) {
            Ok(Action::Host(HostCommand::Found { .. } | HostCommand::Recover { .. })) => {
                return Err(Status::permission_denied(
                    "the leader accepts no command that founds or recovers a cluster: the first \
                     frontend founds it, and `quorate recover` works on a stopped frontend",
                ));
            }
            Ok(action) => {
                let class = ProposalClass::of(&action, request.first_attempt);
                // A group has commands of modules or of the host, never both: see `Origin::Here`.
                if class.is_of_module() && queue.is_full() && !request.insists {
                    refused.get_or_insert(Answer::NoSpace);
                }
                class
            }
            // This release could not apply the command, so it must not be logged.
            Err(DecodeError::Unknown(_)) => {
                unknown.push((place, outcome_of_unknown(request.first_attempt)));
                continue;
            }
            // A malformed command is logged, and every frontend rejects it when it applies the
            // entry.
            Err(_) => ProposalClass::default(),
        };
        class = Some(class.map_or(own, |class| class.and(own)));
        known.push(command);
    }
    let queued = known.len();
    if known.is_empty() {
        refused.get_or_insert(Answer::Outcomes { all: Arc::new([]), first: 0 });
    }
    let answer = match refused {
        None => queue.push_forwarded(known, class.unwrap_or_default()),
        Some(refusal) => {
            let (reply, answer) = oneshot::channel();
            let _ = reply.send(refusal);
            answer
        }
    };
    Ok(Accepted { group: request.group, queued, unknown, answer })
}

/// Returns the outcome of a command that only a newer release than this one knows.
fn outcome_of_unknown(first_attempt: bool) -> Outcome {
    if !first_attempt {
        // An earlier leader of a newer release may have logged the command. Its proposer reports
        // this rejection as an unknown outcome.
        return Outcome::Rejected(Rejection::Stale);
    }
    Outcome::Refused(Failure::of(
        errors::OTHER,
        "the leader runs an older release that does not know this command; nothing was changed. \
         Upgrade all frontends, then run the statement again",
    ))
}

/// Encodes the outcomes of a group: those of the queued commands, and between them those of the
/// unknown ones, which have LSN 0 because they are in no log entry.
fn pack(queued: &[(Lsn, Outcome)], unknown: Vec<(usize, Outcome)>) -> Bytes {
    if unknown.is_empty() {
        return queued.pack().into();
    }
    let mut all = queued.to_vec();
    for (place, outcome) in unknown {
        all.insert(place, (Lsn(0), outcome));
    }
    all.pack().into()
}
