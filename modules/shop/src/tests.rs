//! Tests of the shop, and with it of the harness's requests, answers and webhooks.

use quorate_guest::outbox::{Answer, Response};
use quorate_guest::testing::{Harness, json};
use quorate_guest::{Failure, Machine, errors};

use crate::shop::Module;

fn answer_first(shop: &mut Harness<Module>, status: u16) -> Result<(), Failure> {
    let request = shop.requests().remove(0);
    shop.answer(&request, Answer::Status(status, Response::default()))
}

#[test]
fn an_order_is_charged_gets_its_receipt_and_is_refunded() -> Result<(), Failure> {
    let mut shop = Harness::<Module>::new();
    shop.call("buy", json!({"order": 7, "cents": 1200}))?;
    let charge = shop.requests().remove(0).request;
    assert_eq!(charge.path, "/charges");
    assert_eq!(charge.body, br#"{"order":7,"cents":1200}"#);
    assert_eq!((shop.store.jobs().count(), shop.run_jobs()?), (0, 0));

    answer_first(&mut shop, 201)?;
    assert_eq!(shop.requests()[0].outbox.receiver, "mail");
    answer_first(&mut shop, 202)?;
    shop.call("refund", json!({"order": 7}))?;
    answer_first(&mut shop, 200)?;

    let order = shop.call("status", json!({"order": 7}))?;
    assert_eq!([&order["state"], &order["receipt"]], [&json!("Refunded"), &json!("202")]);
    assert!(shop.requests().is_empty());
    shop.assert_replays();
    Ok(())
}

#[test]
fn the_answer_of_a_failing_handler_stays_as_a_job_and_keeps_its_key() -> Result<(), Failure> {
    let mut shop = Harness::<Module>::new();
    shop.call("buy", json!({"order": 7, "cents": 1200}))?;
    shop.call("forget", json!({"order": 7}))?;
    assert!(answer_first(&mut shop, 201).is_err());
    assert_eq!((shop.requests().len(), shop.store.jobs().count()), (0, 1));

    let again = shop.call("buy", json!({"order": 7, "cents": 1200}));
    assert!(again.is_err_and(|failure| errors::DUPLICATE.is(&failure)));
    Ok(())
}

#[test]
fn a_webhook_reaches_its_hook_which_is_no_call() -> Result<(), Failure> {
    let mut shop = Harness::<Module>::new();
    shop.call("buy", json!({"order": 7, "cents": 1200}))?;
    shop.webhook("payments", &[], r#"{"type": "dispute", "order": 7, "fee": 1.5}"#)?;
    assert_eq!(shop.call("status", json!({"order": 7}))?["state"], "Disputed");

    let called = shop.call("payment_event", json!({}));
    assert!(called.is_err_and(|failure| errors::NOT_FOUND.is(&failure)));
    assert!(Module::api().is_some_and(|api| api.call("payment_event").is_none()));
    Ok(())
}
