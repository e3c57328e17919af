//! Tests of requests to other services, with the shop as a native module.

mod holds;
mod hooks;
mod monitoring;
mod versions;

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::outbound::{BODY_BYTES_MAX, Response};
use quorate_wire::{Body, Value};

use super::cluster::*;
use super::layout::service::{Sdk, Service};
use super::support::*;
use crate::state_machine::{DueRequests, MachineView, OutboxCursor};
use crate::types::abort::{Abort, CommandPosition};
use crate::types::timekeeping::ClockCommand;
use crate::types::{
    Action, AttemptResult, BatchCommand, BatchedCall, CallBatch, Caller, ClaimId, HostCommand,
    Level, Levels, Lsn, NodeId, OutboxCommand, Outcome,
};
use crate::wasm::{Codegen, Evaluation, Runtime, WaitingRequest};

const SECOND_US: u64 = 1_000_000;
const HOUR_US: u64 = 3600 * SECOND_US;
const LEASE_US: u64 = 60 * SECOND_US;
const NAME: &str = "shop";

/// A cluster at the newest level, whose default module has the name `shop`.
struct Shop {
    cluster: Cluster,
    guest: Guest,
    claims: u64,
}

/// Adds a service to a runtime, with `file` as its bytes.
fn with_service<M: quorate_guest::Machine + 'static>(runtime: Runtime, file: &str) -> Runtime {
    runtime.with_native(file.as_bytes(), Arc::new(Service::<M>::new(NAME, file, Sdk::Present)))
}

fn shop_runtime() -> Runtime {
    with_service::<shop::shop::Module>(Runtime::without_engine(), "first")
}

fn native_guest(runtime: &Runtime, file: &str) -> Guest {
    let description = runtime.load(file.as_bytes()).unwrap().packed_description().clone();
    Guest::described(file.as_bytes().to_vec().into(), description)
}

fn status(status: u16) -> AttemptResult {
    AttemptResult::Answered { status, response: Response::default(), retry_after_us: 0 }
}

fn lost() -> AttemptResult {
    AttemptResult::Lost("timed out".into())
}

fn finish(request: &Bytes, claim: ClaimId, result: AttemptResult) -> OutboxCommand {
    OutboxCommand::Finish { module: NAME.into(), request: request.clone(), claim, result }
}

impl Shop {
    fn new() -> Self {
        let runtime = shop_runtime();
        Self::on(&Disk::memory(), &runtime, native_guest(&runtime, "first"))
    }

    fn on(disk: &Disk, runtime: &Runtime, guest: Guest) -> Self {
        let mut shop = Self::before_installation(disk, runtime, guest);
        shop.cluster.ready(&shop.guest);
        assert_eq!(affected(&shop.cluster.host(shop.guest.activate(None))), 1);
        shop
    }

    fn before_installation(disk: &Disk, runtime: &Runtime, guest: Guest) -> Self {
        let mut cluster = Cluster::empty_on(disk, runtime);
        cluster.log.time_us = 1000 * HOUR_US;
        cluster.push(voters(&[1]));
        cluster.host(found());
        cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
        cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::NEWEST });
        Self { cluster, guest, claims: 0 }
    }

    /// Returns a shop in which the charge of order 1 waits.
    fn with_order() -> Self {
        let mut shop = Self::new();
        shop.call("buy(1, 500)");
        shop
    }

    /// Returns a shop in which the receipt of order 1 waits, which may leave only once.
    fn with_receipt() -> Self {
        let mut shop = Self::with_order();
        shop.attempt(status(200));
        shop
    }

    fn view(&self) -> MachineView {
        self.cluster.node.machine.view()
    }

    fn call(&mut self, call: &str) {
        let [outcome] = self.cluster.run([module(&self.guest, format!("CALL {call}"))]);
        assert!(matches!(outcome, Outcome::Applied(_)), "{call}: {outcome:?}");
    }

    fn run(&mut self, command: OutboxCommand) -> Outcome {
        self.cluster.host(HostCommand::Outbox(command))
    }

    fn clock(&mut self, command: ClockCommand) {
        self.cluster.run([Action::Clock(command)]);
    }

    /// Returns the first hundred requests, by outbox and key.
    fn waiting(&self) -> Vec<WaitingRequest> {
        let (view, mut all) = (self.view(), Vec::new());
        for backlog in view.receiver_backlogs().unwrap() {
            let requests = view.next_requests(NAME, &backlog.receiver, 10_000).unwrap();
            all.extend(requests.into_iter().map(|(request, _)| request));
        }
        all.sort_by_cached_key(WaitingRequest::id);
        all.truncate(100);
        all
    }

    fn due(&self, receiver: &str, cursor: &mut OutboxCursor) -> DueRequests {
        self.view().due_requests((NAME, receiver), cursor, self.cluster.log.time_us, 2).unwrap()
    }

    /// Claims a request, and returns the claim if the request may be sent.
    fn claim(&mut self, id: &Bytes) -> Option<ClaimId> {
        self.claims += 1;
        let (claim, requests) = (ClaimId { term: 1, number: self.claims }, vec![id.clone()]);
        let module = NAME.into();
        let outcome =
            self.run(OutboxCommand::Claim { module, requests, claim, lease_us: LEASE_US });
        let claimed = self.view().claimed_request(NAME, id, claim).unwrap();
        assert_eq!(affected(&outcome), u64::from(claimed.is_some()));
        claimed.map(|_| claim)
    }

    /// Waits until the first request is due, and makes an attempt with this result.
    fn attempt(&mut self, result: AttemptResult) {
        let request = self.waiting().remove(0);
        self.cluster.log.time_us = self.cluster.log.time_us.max(request.due.time_us);
        let claim = self.claim(&request.id()).expect("the request may be sent");
        assert_eq!(affected(&self.run(finish(&request.id(), claim, result))), 1);
    }

    /// Repeats an attempt until no request waits, and returns the hours that have passed.
    fn exhaust(&mut self, result: &AttemptResult) -> u64 {
        let began_us = self.cluster.log.time_us;
        while !self.waiting().is_empty() {
            self.attempt(result.clone());
        }
        (self.cluster.log.time_us - began_us) / HOUR_US
    }

    /// Proposes the first job, and returns whether it ran.
    fn run_job(&mut self) -> bool {
        let id = self.view().first_job().unwrap().clone();
        affected(&self.cluster.host(HostCommand::RunJob(id))) == 1
    }

    /// Returns the state of an order, its answers, its receipt and its disputes.
    fn order(&self, order: u64) -> String {
        let Body::Rows(rows) = answer(&self.view(), &format!("CALL status({order})")) else {
            panic!("a query returns rows");
        };
        let shown = rows.rows[0][1..].iter().map(|value| match value {
            Value::Text(text) => text.clone(),
            Value::UInt(number) => number.to_string(),
            Value::Int(number) => number.to_string(),
            _ => "-".to_owned(),
        });
        shown.collect::<Vec<_>>().join(" ")
    }
}

#[test]
fn a_component_sends_a_request_whose_handler_takes_effect_once_after_a_restart() {
    let (disk, runtime) = (Disk::memory(), runtime_of(Codegen::Native));
    let mut shop = Shop::on(&disk, &runtime, Guest::built(&runtime, "shop-1.0.0.wasm"));
    assert_eq!(shop.view().active().unwrap().module.needs().level, Level::TENTH);
    let Ok(Evaluation::Command(buy)) = evaluate(&shop.view(), "CALL buy(1, 500)") else {
        panic!("buy is a command");
    };
    shop.cluster.run([module(&shop.guest, buy)]);

    let id = shop.waiting()[0].id();
    let claim = shop.claim(&id).unwrap();
    assert_eq!(shop.claim(&id), None, "another leader must not send it too");
    shop.cluster = shop.cluster.restart(&disk, &runtime);
    let (_, request) = shop.view().claimed_request(NAME, &id, claim).unwrap().unwrap();
    assert_eq!(request.path, "/charges");
    assert_eq!(request.body, br#"{"order":1,"cents":500}"#);

    let ends = [200, 402].map(|code| affected(&shop.run(finish(&id, claim, status(code)))));
    assert_eq!((ends, shop.order(1)), ([1, 0], "Paid 1 - 0".to_owned()));
    assert_eq!(shop.waiting()[0].outbox.name, "receipts");
}

#[test]
fn a_request_is_undone_with_its_batch_whose_later_calls_see_its_key() {
    let mut shop = Shop::new();
    let mut run_batch = |is_atomic| {
        let calls = ["CALL buy(1, 500)", "CALL forget(1)", "CALL buy(1, 700)"];
        let calls = calls.map(|call| BatchedCall::Command(call.into())).to_vec();
        let (digest, batch) = (shop.guest.digest(), CallBatch { is_atomic, calls, import: None });
        shop.cluster.run([Action::Batch(BatchCommand { key: None, digest, batch })]);
        (shop.waiting().len(), shop.view().receiver_backlogs().unwrap().len())
    };
    assert_eq!([run_batch(true), run_batch(false)], [(0, 0), (1, 1)]);
    assert_eq!(shop.waiting()[0].payload, quorate_wire::Codec::pack(&500u32));
}

#[test]
fn a_request_that_may_leave_only_once_ends_with_its_first_attempt_that_may_have_left() {
    let invalid = AttemptResult::Invalid("the path leads elsewhere".into());
    for (result, receipt) in [(lost(), "Unknown"), (status(503), "503"), (invalid, "NotSent")] {
        let mut shop = Shop::with_receipt();
        shop.attempt(AttemptResult::Unsent("connection refused".into()));
        assert_eq!(shop.waiting()[0].error.as_deref(), Some("connection refused"));
        shop.attempt(result);
        assert_eq!(shop.order(1), format!("Paid 1 {receipt} 0"));
        assert!(shop.view().receiver_backlogs().unwrap().is_empty());
    }
}

#[test]
fn the_last_answer_is_not_sent_only_if_no_attempt_may_have_left() {
    let unsent = AttemptResult::Unsent("connection refused".into());
    for (first, state) in [(unsent.clone(), "Failed"), (lost(), "AskThePayer")] {
        let mut shop = Shop::with_order();
        shop.attempt(first);
        assert_eq!(shop.exhaust(&unsent), 22);
        assert_eq!(shop.order(1), format!("{state} 1 - 0"));
    }
}

#[test]
fn a_refusal_is_final_unless_an_earlier_attempt_may_have_taken_effect() {
    let mut shop = Shop::with_order();
    shop.attempt(status(429));
    shop.attempt(status(402));
    assert_eq!(shop.order(1), "Failed 1 - 0");

    for doubtful in [lost(), status(500)] {
        let mut shop = Shop::with_order();
        shop.attempt(doubtful);
        shop.attempt(status(409));
        assert_eq!(shop.order(1), "Charging 0 - 0");
        shop.attempt(status(200));
        assert_eq!(shop.order(1), "Paid 1 - 0");
    }
}

#[test]
fn pauses_double_and_are_as_long_as_the_receiver_asks() {
    let mut shop = Shop::with_order();
    let pauses = [0, 0, 90].map(|seconds| {
        let (response, retry_after_us) = (Response::default(), seconds * SECOND_US);
        shop.attempt(AttemptResult::Answered { status: 503, response, retry_after_us });
        (shop.waiting()[0].due.time_us - shop.cluster.log.time_us) / SECOND_US
    });
    assert_eq!(pauses, [1, 2, 90]);
    let id = shop.waiting()[0].id();
    assert_eq!(shop.claim(&id), None, "it is not due");
}

#[test]
fn an_expired_claim_is_found_and_its_late_result_does_nothing() {
    let (mut shop, mut cursor) = (Shop::with_order(), OutboxCursor::default());
    let id = shop.due("payments", &mut cursor).due.remove(0);
    let first = shop.claim(&id).unwrap();
    assert_eq!(shop.due("payments", &mut cursor), DueRequests::default());

    shop.cluster.log.time_us += LEASE_US + 1;
    assert_eq!(shop.due("payments", &mut cursor).expired, [(id.clone(), first)]);
    shop.run(finish(&id, first, lost()));
    let next_due_us = shop.due("payments", &mut cursor).next_due_us.unwrap();
    shop.cluster.log.time_us = next_due_us;
    assert_eq!(shop.due("payments", &mut cursor).due, std::slice::from_ref(&id));

    shop.claim(&id).unwrap();
    assert_eq!(affected(&shop.run(finish(&id, first, status(402)))), 0);
    assert_eq!(shop.waiting()[0].attempts, 2);
}

#[test]
fn a_new_leader_inherits_only_the_claims_on_repeatable_requests() {
    let mut shop = Shop::with_receipt();
    shop.call("buy(2, 500)");
    let requests = Vec::from_iter(shop.waiting().iter().map(WaitingRequest::id));
    let (charge, term) = (requests[0].clone(), shop.view().log_id().unwrap().leader_id.term);
    let claim = ClaimId { term: term - 1, number: 1 };
    shop.run(OutboxCommand::Claim { module: NAME.into(), requests, claim, lease_us: LEASE_US });

    let inherited = |to, term| shop.view().inherited_claims((NAME, to), term, 9).unwrap();
    assert_eq!(inherited("payments", term), Some(vec![(charge, claim)]));
    assert_eq!(inherited("mail", term), Some(Vec::new()));
    assert_eq!(inherited("payments", term + 1), None, "further claims may still be applied");
}

#[test]
fn each_receiver_has_its_own_due_requests_and_backlog() {
    let mut shop = Shop::with_receipt();
    shop.cluster.log.time_us += 5 * SECOND_US;
    (2..=4).for_each(|order| shop.call(&format!("buy({order}, 500)")));
    let due = ["mail", "payments"].map(|to| shop.due(to, &mut OutboxCursor::default()));
    assert_eq!(due.map(|it| (it.due.len(), it.next_due_us.is_some())), [(1, false), (2, true)]);

    let view = shop.view();
    let backlogs = view.receiver_backlogs().unwrap().into_iter().map(|backlog| {
        let age = view.oldest_request_age(NAME, &backlog.receiver, view.time_us()).unwrap();
        (backlog.receiver, backlog.requests, age.unwrap().as_secs())
    });
    assert_eq!(Vec::from_iter(backlogs), [("mail".into(), 1, 5), ("payments".into(), 3, 0)]);
}

#[test]
fn the_answer_of_a_failing_handler_stays_as_a_job_within_its_limit_and_keeps_its_key() {
    let mut shop = Shop::with_order();
    shop.call("forget(1)");
    let response = Response { body: vec![7; 2 * BODY_BYTES_MAX], ..Response::default() };
    shop.attempt(AttemptResult::Answered { status: 200, response, retry_after_us: 0 });
    assert!(shop.waiting().is_empty());

    let view = shop.view();
    let job = view.jobs(view.active().unwrap(), 9).unwrap().remove(0);
    assert_eq!((job.failures, job.payload.len() / BODY_BYTES_MAX), (1, 1));
    assert_eq!(view.job_key_texts(NAME, &[job]).unwrap(), ["outbox.charges: 1"]);
    let [again] = shop.cluster.run([module(&shop.guest, "CALL buy(1, 500)")]);
    assert!(refusal(&again).contains("still has a request with this key"), "{again:?}");
}

#[test]
fn an_operator_ends_a_request_as_unknown_and_its_late_result_does_nothing() {
    let mut shop = Shop::with_order();
    let id = shop.waiting()[0].id();
    let claim = shop.claim(&id).unwrap();
    let end = OutboxCommand::End { module: NAME.into(), request: id.clone() };
    assert_eq!(affected(&shop.run(end.clone())), 1);
    assert_eq!(affected(&shop.run(finish(&id, claim, status(200)))), 0);
    assert!(shop.run_job());
    assert_eq!(shop.order(1), "AskThePayer 1 - 0");
    assert!(refusal(&shop.run(end)).contains("no such request"));

    let unknown = OutboxCommand::End { module: "x".repeat(300), request: id };
    assert!(refusal(&shop.run(unknown)).contains("no such request"));
}

#[test]
fn an_aborted_handler_keeps_its_answer_and_its_request_is_not_sent_again() {
    let mut shop = Shop::with_order();
    let id = shop.waiting()[0].id();
    let claim = shop.claim(&id).unwrap();
    let command = shop.cluster.client.host(HostCommand::Outbox(finish(&id, claim, status(200))));
    let entry = shop.cluster.log.commands(&[command]).clone();
    let command = CommandPosition { lsn: Lsn(entry.log_id.index), index: 0 };
    let abort = Abort { command, earlier_aborts: 0, operator: Caller::root(), replacement: None };
    shop.cluster.node.outcomes(&abort.amend(&entry).unwrap());
    assert!(shop.waiting().is_empty() && !shop.run_job());

    shop.cluster.log.time_us += HOUR_US;
    assert!(shop.run_job());
    assert_eq!(shop.order(1), "Paid 1 - 0");
}

#[test]
fn a_reset_of_the_clock_shifts_the_times_of_requests() {
    let (mut shop, mut cursor) = (Shop::new(), OutboxCursor::default());
    let right_us = shop.cluster.log.time_us;
    shop.clock(ClockCommand::Pause { age_us: right_us, is_leap: true });
    shop.cluster.log.time_us += 9000 * HOUR_US;
    shop.call("buy(1, 500)");
    shop.attempt(lost());
    shop.due("payments", &mut cursor);

    shop.cluster.log.time_us = right_us;
    shop.clock(ClockCommand::Reset);
    while shop.view().timekeeping().review.is_some() {
        shop.clock(ClockCommand::ReviewJobs);
    }
    shop.cluster.log.time_us += 2 * SECOND_US;
    assert_eq!(shop.due("payments", &mut cursor).due.len(), 1);
    assert_eq!(shop.exhaust(&lost()), 22);
}

#[test]
fn a_pause_that_ends_during_the_review_of_a_reset_shifts_no_request_again() {
    let mut shop = Shop::new();
    let right_us = shop.cluster.log.time_us;
    shop.clock(ClockCommand::Pause { age_us: right_us, is_leap: true });
    shop.cluster.log.time_us += 100 * HOUR_US;
    for order in 0..=crate::state_machine::jobs::REVIEW_JOBS_MAX {
        shop.call(&format!("buy({order}, 500)"));
    }
    shop.attempt(lost());

    shop.cluster.log.time_us = right_us;
    shop.clock(ClockCommand::Reset);
    while shop.waiting()[0].created.time_us > right_us + HOUR_US {
        assert!(shop.view().timekeeping().review.is_some());
        shop.clock(ClockCommand::ReviewJobs);
    }
    assert!(shop.view().timekeeping().review.is_some());
    let shifted_once = shop.waiting();

    shop.clock(ClockCommand::Pause { age_us: right_us, is_leap: true });
    shop.clock(ClockCommand::Confirm);
    while shop.view().timekeeping().review.is_some() {
        shop.clock(ClockCommand::ReviewJobs);
    }
    assert_eq!(shop.waiting(), shifted_once);
}

#[test]
fn an_earlier_level_refuses_the_commands() {
    let refused = Cluster::started().host(HostCommand::Outbox(OutboxCommand::Resume));
    assert!(refusal(&refused).contains("needs level 10"), "{refused:?}");
}
