//! Tests of the holds after a restore or recovery.

use super::*;
use crate::types::{Generation, ModuleCommand};

/// Sends a mail from the job that another job has put.
#[quorate_guest::service]
pub mod reminders {
    use quorate_guest::outbox::{Answer, Outbox, Request};
    use quorate_guest::*;

    const PLANS: JobQueue<u64, u64> = JobQueue::new("plans");
    const REMINDERS: JobQueue<u64, u64> = JobQueue::new("reminders");
    const MAILS: Outbox<u64, ()> = Outbox::new("mails", "mail");

    #[command]
    fn plan(store: &mut dyn WriteStore, id: u64, due_us: u64) {
        PLANS.put(store, &id, 0, &due_us);
    }

    #[job(PLANS)]
    fn planned(
        _: &Context,
        store: &mut dyn WriteStore,
        id: u64,
        due_us: u64,
    ) -> Result<(), Failure> {
        REMINDERS.put(store, &id, due_us, &0);
        Ok(())
    }

    #[job(REMINDERS)]
    fn remind(_: &Context, store: &mut dyn WriteStore, id: u64, _: u64) -> Result<(), Failure> {
        MAILS.send(store, &id, &(), Request::get("/"))
    }

    #[answer(MAILS)]
    fn mailed(_: &mut dyn WriteStore, _: u64, _: (), _: Answer) {}
}

impl Shop {
    /// Begins the next generation, so many hours after the last entry.
    fn restore(&mut self, hours: u64) {
        self.cluster.log.time_us += hours * HOUR_US;
        let (cluster, old) = self.view().cluster().unwrap();
        let (generation, note) = (Generation(old.0 + 1), String::new());
        let recover = HostCommand::Recover { cluster, generation, frontend: frontend(9), note };
        assert_eq!(affected(&self.cluster.host(recover)), 1);
    }

    fn resume(&mut self) {
        assert_eq!(affected(&self.run(OutboxCommand::Resume)), 1);
    }

    /// Checks that the first request ends without an attempt, and runs its handler.
    fn end_unsent(&mut self) {
        let id = self.waiting()[0].id();
        assert_eq!(self.claim(&id), None);
        assert!(self.run_job());
    }
}

#[test]
fn a_restored_cluster_claims_nothing_until_it_is_resumed_also_after_a_restart() {
    let (disk, runtime) = (Disk::memory(), shop_runtime());
    let mut shop = Shop::on(&disk, &runtime, native_guest(&runtime, "first"));
    shop.call("buy(1, 500)");
    shop.restore(1);
    shop.cluster = shop.cluster.restart(&disk, &runtime);

    let id = shop.waiting()[0].id();
    assert!(shop.view().are_outboxes_held());
    assert_eq!(shop.due("payments", &mut OutboxCursor::default()), DueRequests::default());
    assert_eq!(shop.claim(&id), None);
    shop.resume();
    assert!(shop.claim(&id).is_some());
}

#[test]
fn a_restored_request_is_repeated_only_within_its_hours_since_the_backup() {
    let mut shop = Shop::with_order();
    shop.restore(20);
    shop.resume();
    assert_eq!(shop.exhaust(&status(401)), 2);
    assert_eq!(shop.order(1), "AskThePayer 1 - 0");

    // The second backup is recent, but the first lost history may have sent the request.
    let mut shop = Shop::with_order();
    shop.restore(20);
    shop.resume();
    shop.restore(3);
    shop.resume();
    shop.end_unsent();
    assert_eq!(shop.order(1), "AskThePayer 1 - 0");
}

#[test]
fn a_request_that_may_leave_only_once_is_not_sent_if_the_lost_history_may_have_sent_it() {
    let (mut waiting, mut following) = (Shop::with_receipt(), Shop::with_order());
    for shop in [&mut waiting, &mut following] {
        shop.restore(1);
        shop.resume();
    }
    following.attempt(status(200));
    for mut shop in [waiting, following] {
        shop.end_unsent();
        assert_eq!(shop.order(1), "Paid 1 Unknown 0");

        shop.call("buy(2, 500)");
        shop.exhaust(&status(200));
        assert_eq!(shop.order(2), "Paid 1 200 0");
    }
}

#[test]
fn outboxes_resume_only_after_the_overdue_jobs_whose_requests_are_in_doubt() {
    let mut shop = Shop::new();
    shop.call(&format!("renew(1, 500, {})", shop.cluster.log.time_us + HOUR_US));
    shop.restore(2);
    assert!(refusal(&shop.run(OutboxCommand::Resume)).contains("overdue jobs"));
    assert!(shop.run_job());
    shop.resume();
    assert!(shop.waiting()[0].lost_since_us.is_some());
}

#[test]
fn a_job_that_fails_during_the_hold_keeps_its_doubt_through_a_restart() {
    let (disk, runtime) = (Disk::memory(), shop_runtime());
    let mut shop = Shop::on(&disk, &runtime, native_guest(&runtime, "first"));
    shop.call("buy(1, 500)");
    shop.exhaust(&status(200));
    shop.call("renew(1, 500, 0)");
    shop.restore(1);
    assert!(shop.run_job() && shop.waiting().is_empty(), "the order exists, so the job fails");
    shop.resume();

    shop.cluster = shop.cluster.restart(&disk, &runtime);
    shop.call("forget(1)");
    shop.cluster.log.time_us += 2 * SECOND_US;
    assert!(shop.run_job());
    assert!(shop.waiting()[0].lost_since_us.is_some());
}

#[test]
fn a_job_passes_its_doubt_to_a_later_one_if_the_lost_history_had_time_to_run_that() {
    // The restore comes after five hours, so the first job runs five hours late.
    for (due_hours, is_sent) in [(9, false), (11, true)] {
        let runtime = with_service::<reminders::Module>(Runtime::without_engine(), "reminders");
        let mut shop = Shop::on(&Disk::memory(), &runtime, native_guest(&runtime, "reminders"));
        let due_us = shop.cluster.log.time_us + due_hours * HOUR_US;
        shop.call(&format!("plan(1, {due_us})"));
        shop.restore(5);
        assert!(shop.run_job());
        shop.resume();

        shop.cluster.log.time_us = due_us;
        assert!(shop.run_job());
        let id = shop.waiting()[0].id();
        assert_eq!(shop.claim(&id).is_some(), is_sent, "due after {due_hours} hours");
    }
}

#[test]
fn no_request_is_repeated_after_the_restore_of_a_backup_from_the_future() {
    let mut shop = Shop::with_order();
    shop.cluster.log.time_us -= 2 * HOUR_US;
    shop.restore(1);
    shop.resume();
    shop.end_unsent();
    assert_eq!(shop.order(1), "AskThePayer 1 - 0");
}

#[test]
fn a_reset_of_the_clock_after_a_restore_does_not_lengthen_the_hours_of_a_request() {
    let mut shop = Shop::new();
    let right_us = shop.cluster.log.time_us;
    shop.clock(ClockCommand::Pause { age_us: right_us, is_leap: true });
    shop.cluster.log.time_us += 100 * HOUR_US;
    shop.call("buy(1, 500)");
    shop.restore(20);

    shop.cluster.log.time_us = right_us + 20 * HOUR_US;
    shop.clock(ClockCommand::Reset);
    while shop.view().timekeeping().review.is_some() {
        shop.clock(ClockCommand::ReviewJobs);
    }
    shop.resume();
    assert_eq!(shop.exhaust(&lost()), 2);
}

#[test]
fn the_overdue_jobs_of_an_inactive_module_count_until_it_is_retired() {
    let other = Service::<super::versions::numbers::Module>::new("other", "other", Sdk::Present);
    let runtime = shop_runtime().with_native(b"other", Arc::new(other));
    let mut shop = Shop::on(&Disk::memory(), &runtime, native_guest(&runtime, "first"));
    let (first, other) = (shop.guest.clone(), native_guest(&runtime, "other"));
    shop.cluster.ready(&other);
    shop.call(&format!("renew(1, 500, {})", shop.cluster.log.time_us + HOUR_US));
    assert_eq!(affected(&shop.cluster.host(other.activate(Some(&first)))), 1);

    shop.restore(2);
    assert!(refusal(&shop.run(OutboxCommand::Resume)).contains("Activate the module"));
    let retire = ModuleCommand::Retire { digest: first.digest() };
    assert_eq!(affected(&shop.cluster.host(HostCommand::ModuleCommand(retire))), 1);
    shop.resume();
}

#[test]
fn a_job_that_waits_after_an_old_backup_is_overdue_too() {
    let mut shop = Shop::new();
    shop.call(&format!("renew(1, 500, {})", shop.cluster.log.time_us + HOUR_US));
    shop.restore(48);
    shop.run_job();
    assert_eq!(shop.view().first_job(), None);
    assert!(refusal(&shop.run(OutboxCommand::Resume)).contains("CONFIRM CLOCK"));
}

#[test]
fn held_jobs_do_not_run_until_they_are_resumed() {
    let mut shop = Shop::new();
    shop.call("renew(1, 500, 0)");
    shop.restore(1);
    shop.run(OutboxCommand::HoldJobs);
    assert!(shop.view().are_jobs_held() && !shop.run_job());
    assert!(refusal(&shop.run(OutboxCommand::Resume)).contains("RESUME JOBS"));
    shop.run(OutboxCommand::ResumeJobs);
    assert!(shop.run_job());
}

#[test]
fn the_first_outbox_after_a_restore_is_held_but_its_requests_are_not_in_doubt() {
    let runtime = shop_runtime();
    let guest = native_guest(&runtime, "first");
    let mut shop = Shop::before_installation(&Disk::memory(), &runtime, guest.clone());
    shop.restore(1);
    let node = shop.cluster.log.lsn().0;

    shop.cluster.log.time_us += 48 * HOUR_US;
    shop.cluster.push(voters(&[node]));
    shop.cluster.install(&guest);
    assert_eq!(affected(&shop.cluster.host(guest.acknowledge(node))), 1);
    assert_eq!(affected(&shop.cluster.host(guest.activate(None))), 1);
    shop.call("buy(1, 500)");
    let id = shop.waiting()[0].id();
    assert_eq!(shop.claim(&id), None);

    shop.resume();
    shop.exhaust(&status(200));
    assert_eq!(shop.order(1), "Paid 1 200 0");
}

#[test]
fn a_cluster_that_was_restored_at_an_earlier_level_is_held_when_its_level_rises() {
    let (runtime, earlier) = (shop_runtime(), Level(Level::TENTH.0 - 1));
    let mut cluster = Cluster::empty_on(&Disk::memory(), &runtime);
    cluster.push(voters(&[1]));
    cluster.host(found());
    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
    cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: earlier });
    let mut shop = Shop { cluster, guest: native_guest(&runtime, "first"), claims: 0 };
    shop.restore(1);
    assert!(!shop.view().are_outboxes_held());

    let node = NodeId(shop.cluster.log.lsn().0);
    shop.cluster.push(voters(&[node.0]));
    shop.cluster.host(HostCommand::AnnounceEpochs { node, epochs: Levels::KNOWN });
    let raise = HostCommand::ChangeEpoch { from: earlier, to: Level::NEWEST };
    assert_eq!(affected(&shop.cluster.host(raise)), 1);
    assert!(shop.view().are_outboxes_held());
    shop.resume();
}
