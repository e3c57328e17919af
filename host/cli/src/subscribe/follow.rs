//! A subscription that moves from one frontend to the next.

use std::io::{Write, stdout};
use std::time::Duration;

use anyhow::anyhow;
use quorate::proto::client::subscribe_request::Start;
use quorate::proto::client::{Change, SubscribeRequest, SubscribeResponse};
use quorate::types::{Backoff, escape_controls};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status, Streaming};

use super::{Arguments, json, kinds};
use crate::client::{Connector, call_error};
use crate::{Exit, exit, table};

/// If a frontend sends nothing for this time, the subscription continues at the next frontend.
/// Frontends send a message at least every 500 ms.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for the first response to a subscription.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause after all frontends were tried. It doubles each time, up to `PAUSE_MAX`.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Prints changes. If the subscription at one frontend fails, continues at the next one.
pub struct Follower {
    arguments: Arguments,
    connector: Connector,
    position: Position,
    printed: u64,
    /// Time of the last message from any frontend. If no frontend serves the subscription for
    /// `--retry` seconds after this time, the command fails.
    heard: Option<Instant>,
}

/// The position in the log up to which changes are printed.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Position {
    /// All changes up to this LSN are printed. `None` until the position is known.
    complete: Option<u64>,
    /// LSN and ordinal of the last printed change. Its entry may be printed only in part.
    last: Option<(u64, u32)>,
    cluster: u64,
    generation: u64,
}

enum End {
    /// All requested changes are printed.
    Done,
    /// The frontend cannot continue the subscription. Another frontend may be able to.
    Lost(Trouble),
}

/// The reason for leaving a frontend.
struct Trouble {
    reason: String,
    /// True if the frontend refused the subscription, so that a quick retry would not help.
    refused: bool,
}

impl Follower {
    pub fn new(arguments: Arguments, connector: Connector) -> Self {
        let position = Position {
            complete: arguments.after,
            last: None,
            cluster: arguments.cluster.unwrap_or(0),
            generation: arguments.generation.unwrap_or(0),
        };
        Self { arguments, connector, position, printed: 0, heard: None }
    }

    pub async fn run(mut self) -> Result<(), Exit> {
        let endpoints = self.arguments.endpoints.listed()?;
        let retry = Duration::from_secs(self.arguments.retry.into());
        let mut backoff = Backoff::new(PAUSE, PAUSE_MAX);
        loop {
            let mut troubles = Vec::new();
            for address in &endpoints {
                let heard = self.heard;
                match self.subscribe(address).await? {
                    End::Done => return Ok(()),
                    End::Lost(trouble) => troubles.push((address, trouble)),
                }
                if self.heard != heard {
                    // This frontend has sent messages, so earlier failures of the other frontends
                    // may be over. Try all frontends again.
                    backoff.reset();
                    self.print_error(&troubles);
                    troubles.clear();
                }
            }
            let Some((_, trouble)) = troubles.first() else { continue };
            let refused = troubles.iter().filter(|(_, trouble)| trouble.refused).count();
            if refused == troubles.len() && refused == endpoints.len() {
                return Err(anyhow!("{}", trouble.reason).into());
            }
            if self.heard.is_none_or(|heard| heard.elapsed() >= retry) {
                let reasons =
                    troubles.iter().map(|(at, trouble)| format!("{at}: {}", trouble.reason));
                let position = self.position.complete.map(|lsn| format!(" after LSN {lsn}"));
                let error = anyhow!(
                    "no frontend can serve the subscription{}: {}",
                    position.unwrap_or_default(),
                    reasons.collect::<Vec<_>>().join("; ")
                );
                return Err(Exit::new(exit::UNREACHABLE, error));
            }
            sleep(backoff.advance()).await;
        }
    }

    fn print_error(&self, troubles: &[(&String, Trouble)]) {
        for (address, Trouble { reason, .. }) in troubles {
            let lsn = self.position.complete.unwrap_or_default();
            table::print_error(&format!("quorate: {address}: {reason}; resuming after LSN {lsn}"));
        }
    }

    /// Subscribes at one frontend and prints its changes until the subscription ends.
    async fn subscribe(&mut self, address: &str) -> Result<End, Exit> {
        let lost = |reason: String| Ok(End::Lost(Trouble { reason, refused: false }));
        let mut client = match self.connector.connect(address).await {
            Ok(client) => client,
            Err(exit) if exit.code == exit::USAGE => return Err(exit),
            Err(exit) => return lost(format!("{:#}", exit.error)),
        };
        match timeout(BEGIN_TIMEOUT, client.subscribe(self.request())).await {
            Ok(Ok(response)) => self.take(response.into_inner()).await,
            Ok(Err(status)) => self.ended(&status),
            Err(_) => lost(format!("no response within {BEGIN_TIMEOUT:?}")),
        }
    }

    fn request(&self) -> SubscribeRequest {
        let start = match self.position.complete {
            Some(lsn) => Start::AfterLsn(lsn),
            None if self.arguments.from_oldest => Start::FromOldest(true),
            None => Start::FromNow(true),
        };
        SubscribeRequest {
            start: Some(start),
            kinds: kinds(&self.arguments.kinds),
            prefix: self.arguments.prefix.0.clone().into(),
            module: self.arguments.module.clone().unwrap_or_default(),
            cluster_id: self.position.cluster,
            generation: self.position.generation,
        }
    }

    async fn take(&mut self, mut stream: Streaming<SubscribeResponse>) -> Result<End, Exit> {
        loop {
            let reason = match timeout(SILENCE_TIMEOUT, stream.message()).await {
                Ok(Ok(Some(mut response))) => {
                    if self.print(&mut response)? {
                        return Ok(End::Done);
                    }
                    continue;
                }
                Ok(Ok(None)) => "the stream ended".to_owned(),
                Ok(Err(status)) => return self.ended(&status),
                Err(_) => format!("no message for {SILENCE_TIMEOUT:?}"),
            };
            return Ok(End::Lost(Trouble { reason, refused: false }));
        }
    }

    /// Decides whether an error ends the command or only the subscription at this frontend.
    fn ended(&self, status: &Status) -> Result<End, Exit> {
        let reason = call_error(status).to_string();
        match status.code() {
            Code::InvalidArgument | Code::Unimplemented => Err(Exit::usage(anyhow!(reason))),
            code => {
                let refused = matches!(
                    code,
                    Code::OutOfRange
                        | Code::FailedPrecondition
                        | Code::Unauthenticated
                        | Code::PermissionDenied
                );
                Ok(End::Lost(Trouble { reason, refused }))
            }
        }
    }

    /// Prints the changes of a message. Returns whether all requested changes are printed.
    fn print(&mut self, response: &mut SubscribeResponse) -> Result<bool, Exit> {
        self.heard = Some(Instant::now());
        let mut out = stdout().lock();
        for change in std::mem::take(&mut response.changes) {
            if self.arguments.until.is_some_and(|until| change.lsn > until) {
                return Ok(true);
            }
            if !self.position.takes(&change) {
                continue;
            }
            writeln!(out, "{}", escape_controls(&json::change(change).to_string()))?;
            self.printed += 1;
            if self.arguments.limit.is_some_and(|limit| self.printed >= limit) {
                out.flush()?;
                return Ok(true);
            }
        }
        self.position.is_at(response);
        if self.arguments.progress {
            writeln!(out, "{}", json::progress(response))?;
        }
        out.flush()?;
        Ok(self.arguments.until.is_some_and(|until| self.position.complete >= Some(until)))
    }
}

impl Position {
    /// Returns whether a change is new, and marks it as printed.
    fn takes(&mut self, change: &Change) -> bool {
        let at = (change.lsn, change.ordinal);
        if self.last.is_some_and(|last| at <= last) {
            return false;
        }
        self.last = Some(at);
        true
    }

    /// Takes over the position in the log that a message reports.
    fn is_at(&mut self, response: &SubscribeResponse) {
        self.complete = self.complete.max(response.complete_lsn);
        self.cluster = response.cluster_id;
        self.generation = response.generation;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(lsn: u64, ordinal: u32) -> Change {
        Change { lsn, ordinal, ..Change::default() }
    }

    #[test]
    fn of_an_entry_that_was_cut_off_only_the_rest_is_taken() {
        let mut position = Position::default();
        assert!(position.takes(&change(7, 0)) && position.takes(&change(7, 4)));
        position.is_at(&SubscribeResponse { complete_lsn: Some(6), ..Default::default() });
        assert_eq!(position.complete, Some(6));
        // Another frontend continues after LSN 6.
        let taken: Vec<_> = [(7, 0), (7, 4), (7, 5), (8, 0)]
            .into_iter()
            .filter(|(lsn, ordinal)| position.takes(&change(*lsn, *ordinal)))
            .collect();
        assert_eq!(taken, [(7, 5), (8, 0)]);
    }
}
