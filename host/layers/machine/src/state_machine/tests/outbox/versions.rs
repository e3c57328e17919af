//! Tests of waiting requests through swaps, dry runs and purges.

use super::*;
use crate::state_machine::{Shadow, ShouldContinue, keys};
use crate::types::{ActivationRequest, ModuleCommand, Range, View};

macro_rules! version {
    ($name:ident, $payload:ty) => {
        #[quorate_guest::service]
        pub mod $name {
            use quorate_guest::outbox::{Answer, Outbox, Request};
            use quorate_guest::*;

            const NOTES: Outbox<u64, $payload> = Outbox::new("notes", "mail");

            #[command]
            fn note(store: &mut dyn WriteStore, id: u64) -> Result<(), Failure> {
                NOTES.send(store, &id, &Default::default(), Request::get("/"))
            }

            #[answer(NOTES)]
            fn noted(
                _: &Context,
                _: &mut dyn WriteStore,
                _: u64,
                _: $payload,
                answer: Answer,
            ) -> Result<(), Failure> {
                match answer {
                    Answer::Unknown => Err(Failure::of(errors::OTHER, "not yet")),
                    _ => Ok(()),
                }
            }
        }
    };
}

version!(numbers, u64);
version!(pairs, (String, String));

#[test]
fn a_swap_checks_the_payloads_of_waiting_requests_and_answers() {
    let runtime = with_service::<numbers::Module>(Runtime::without_engine(), "numbers");
    let runtime = with_service::<pairs::Module>(runtime, "pairs");
    let mut shop = Shop::on(&Disk::memory(), &runtime, native_guest(&runtime, "numbers"));
    let next = native_guest(&runtime, "pairs");
    shop.cluster.ready(&next);
    let order = ActivationRequest::new(next.digest(), Some(shop.guest.digest()));
    let is_refused = |shop: &Shop| shop.view().plan(None, &order).unwrap().refusal.is_some();

    shop.call("note(1)");
    assert!(is_refused(&shop));
    shop.attempt(status(200));
    assert!(!is_refused(&shop));
    shop.call("note(2)");
    shop.attempt(lost());
    assert!(shop.waiting().is_empty() && is_refused(&shop));
}

#[test]
fn a_dry_run_runs_handlers_and_hooks() {
    let runtime = with_service::<shop::shop::Module>(shop_runtime(), "second");
    let mut shop = Shop::on(&Disk::memory(), &runtime, native_guest(&runtime, "first"));
    let begin = shop.cluster.log.entries.len();
    shop.call("buy(1, 500)");
    shop.exhaust(&status(200));
    shop.deliver("payments", 1, r#"{"type": "dispute", "order": 1}"#);

    let (entries, copy) = (&shop.cluster.log.entries, Disk::memory());
    let replies = Node::open(Disk::memory().open(), &runtime).apply(entries);
    Node::open(copy.open(), &runtime).apply(&entries[..begin]);
    let active = shop.view().active().cloned();
    let mut shadow = Shadow::open(copy.open(), runtime, b"second", false, active).unwrap();
    let goes_on: ShouldContinue = Arc::new(|| true);
    shadow.activate(&goes_on).unwrap();
    shadow.apply(&entries[begin..], &replies[begin..], &mut ()).unwrap();

    let low = keys::space(NAME);
    let range = Range { low: &low, high: &keys::end(&low), reverse: false };
    let rows = |view: &dyn View| view.scan(range, 100, usize::MAX).unwrap().pairs;
    assert_eq!(shop.order(1), "Disputed 1 200 1");
    assert_eq!(rows(&*copy.open().view()), rows(shop.view().store()));
}

#[test]
fn an_inactive_module_sends_nothing_keeps_its_answers_and_loses_all_to_a_purge() {
    let other = Service::<numbers::Module>::new("other", "other", Sdk::Present);
    let runtime = shop_runtime().with_native(b"other", Arc::new(other));
    let mut shop = Shop::on(&Disk::memory(), &runtime, native_guest(&runtime, "first"));
    let (first, other) = (shop.guest.clone(), native_guest(&runtime, "other"));
    shop.cluster.ready(&other);
    shop.call("buy(1, 500)");
    shop.call("buy(2, 500)");
    shop.deliver("payments", 1, "{}");
    let [claimed, unclaimed] = [0, 1].map(|position| shop.waiting()[position].id());
    let claim = shop.claim(&claimed).unwrap();

    assert_eq!(affected(&shop.cluster.host(other.activate(Some(&first)))), 1);
    assert_eq!(shop.claim(&unclaimed), None);
    assert_eq!(affected(&shop.run(finish(&claimed, claim, status(200)))), 1);
    assert_eq!(affected(&shop.cluster.host(first.activate(Some(&other)))), 1);
    assert!(shop.run_job());
    assert_eq!(shop.order(1), "Paid 1 - 0");

    shop.cluster.host(other.activate(Some(&first)));
    let retire = ModuleCommand::Retire { digest: first.digest() };
    for command in [retire, ModuleCommand::Purge { name: NAME.into() }] {
        assert_eq!(affected(&shop.cluster.host(HostCommand::ModuleCommand(command))), 1);
    }
    while let Some(since) = shop.view().purge().map(|purge| purge.since) {
        shop.cluster.host(HostCommand::ModuleCommand(ModuleCommand::PurgeStep { since }));
    }
    assert!(shop.cluster.node.dump().iter().all(|(key, _)| key[0] != keys::JOBS[0]));
}
