//! Tests of what operators read about outboxes.

use super::*;
use crate::types::ActivationRequest;

#[test]
fn each_declared_receiver_has_a_backlog_that_ages_without_entries() {
    let shop = Shop::with_order();
    let view = shop.view();
    let backlogs = view.outbox_backlogs(view.time_us() + 90 * SECOND_US).unwrap();
    let shown = backlogs.iter().map(|it| (it.receiver.as_str(), it.requests, it.age.as_secs()));
    assert_eq!(Vec::from_iter(shown), [("mail", 0, 0), ("payments", 1, 90)]);
}

#[test]
fn each_receiver_lists_its_own_requests_with_those_in_flight_first() {
    let mut shop = Shop::with_receipt();
    (2..=4).for_each(|order| shop.call(&format!("buy({order}, 500)")));
    let last_charge = shop.waiting()[2].id();
    assert!(shop.claim(&last_charge).is_some());

    let keys = |receiver| {
        let requests = shop.view().next_requests(NAME, receiver, 2).unwrap();
        Vec::from_iter(requests.into_iter().map(|(_, key)| key))
    };
    assert_eq!(keys("payments"), ["4", "2"]);
    assert_eq!(keys("mail"), ["1"]);
}

#[test]
fn a_plan_lists_the_receivers_that_the_active_version_lacks() {
    let runtime = with_service::<super::versions::numbers::Module>(shop_runtime(), "numbers");
    let mut shop = Shop::on(&Disk::memory(), &runtime, native_guest(&runtime, "numbers"));
    let next = native_guest(&runtime, "first");
    shop.cluster.ready(&next);
    let order = ActivationRequest::new(next.digest(), Some(shop.guest.digest()));
    assert_eq!(shop.view().plan(None, &order).unwrap().new_receivers, ["payments"]);
}
