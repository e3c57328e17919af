//! Reads the messages of an upstream, and tells a silent upstream from a slow link.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::sleep;
use tonic::{Status, Streaming};

use super::IDLE_TIMEOUT;
use crate::proto::peer::feed_part::Part;
use crate::proto::peer::feed_request::Request as Asked;
use crate::proto::peer::{FeedPart, FeedPulse, FeedRequest};
use crate::raft::pace::Paces;
use crate::raft::receipts::{Arrivals, Flow};
use crate::raft::round_trips::RoundTrips;

pub(super) struct Inlet {
    pub parts: Streaming<FeedPart>,
    pub arrivals: Arrivals,
    pub requests: mpsc::Sender<FeedRequest>,
    /// The flow of the connection to the upstream.
    pub flow: Flow,
    pub paces: Arc<Paces>,
    pub round_trips: Arc<RoundTrips>,
    /// It is repeated while later pulses wait behind a batch that is arriving.
    pub last_pulse: Option<FeedPulse>,
}

impl Inlet {
    /// Returns the next message, or `None` at the end. Cancel safe.
    pub async fn next(&mut self) -> Result<Option<Part>, Status> {
        loop {
            tokio::select! {
                biased;
                part = self.parts.message() => {
                    self.arrivals.note_answer();
                    self.paces.note_message(self.arrivals.take_message(0));
                    let part = part?.and_then(|part| part.part);
                    if let Some(Part::Pulse(pulse)) = &part {
                        self.last_pulse = Some(*pulse);
                    }
                    return Ok(part);
                }
                () = self.arrivals.until_receipt() => {
                    self.send_receipt();
                    if let Some(pulse) = self.last_pulse {
                        return Ok(Some(Part::Pulse(pulse)));
                    }
                }
                () = sleep(IDLE_TIMEOUT + 2 * self.round_trips.longest()) => {
                    // A snapshot on another connection may fill the link too.
                    if !self.arrivals.have_earned_receipt() && !self.paces.inflow.is_moving() {
                        return Err(Status::deadline_exceeded("it stopped sending"));
                    }
                }
            }
        }
    }

    fn send_receipt(&self) {
        self.arrivals.note_answer();
        self.flow.note();
        self.paces.inflow.note();
        // If the queue is full, its messages are signs of life too.
        let _ = self.requests.try_send(FeedRequest { request: Some(Asked::Credit(0)) });
    }
}
