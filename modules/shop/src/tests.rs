//! Tests of the shop, and with it of the harness's requests, answers, webhooks and callers.

use quorate_guest::outbox::{Answer, Response};
use quorate_guest::testing::{Harness, json};
use quorate_guest::{Caller, Evaluation, Failure, Machine, Request, errors};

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

const ANN: u64 = 100;
const CLERKS: u64 = 101;

fn shop_with_accounts() -> Harness<Module> {
    let mut shop = Harness::<Module>::new();
    shop.accounts.add_user(ANN, "ann");
    shop.accounts.add_role(CLERKS, "clerks");
    shop
}

/// Returns the code of a refusal, or 0.
fn code<T>(outcome: Result<T, Failure>) -> u16 {
    outcome.err().map_or(0, |failure| failure.code)
}

#[test]
fn each_caller_reaches_only_its_calls_in_json_and_in_sql() {
    let mut shop = shop_with_accounts();
    let codes = |shop: &mut Harness<Module>, caller: Caller| {
        shop.caller = caller;
        [
            code(shop.call("sign", json!({"text": "hello"}))),
            code(shop.text("call SIGNATURES()")),
            code(shop.call("my_email", json!({}))),
            code(shop.text("CALL Erase(1)")),
            code(shop.call("forget", json!({"order": 7}))),
        ]
    };
    let (user, clerk) = (shop.accounts.caller(ANN, &[]), shop.accounts.caller(ANN, &[CLERKS]));

    assert_eq!(codes(&mut shop, Caller::VISITOR), [0, 0, 1045, 1045, 1045]);
    assert_eq!(code(shop.rows("shop.guestbook", &[])), 1045);
    assert_eq!(codes(&mut shop, user.clone()), [0, 0, 0, 5203, 5203]);
    assert_eq!(codes(&mut shop, clerk), [0, 0, 0, 0, 5203]);
    shop.accounts.grant("USE MODULE", ANN);
    assert_eq!(codes(&mut shop, user), [0, 0, 0, 5203, 0]);
}

#[test]
fn a_watch_and_a_waiting_command_end_with_their_role() -> Result<(), Failure> {
    let mut shop = shop_with_accounts();
    shop.call("sign", json!({"text": "hello"}))?;
    shop.caller = shop.accounts.caller(ANN, &[CLERKS]);
    let mut watch = shop.watch("signature", json!({"number": 1}));
    assert_eq!(watch.next(&mut shop).map(code), Some(0));
    let Evaluation::Command(erase) = shop.evaluate(Request::Text("CALL erase(1)"))? else {
        panic!("erase is a command");
    };

    shop.accounts.remove(CLERKS);
    assert_eq!(watch.next(&mut shop).map(code), Some(5203));
    assert_eq!(code(shop.apply(&erase)), 5203);
    Ok(())
}

#[test]
fn commands_queries_and_watches_see_claims_and_tell_a_visitor() -> Result<(), Failure> {
    let mut shop = shop_with_accounts();
    shop.accounts.set_claim(ANN, "email", "ann@shop.example");
    let ann = shop.accounts.caller(ANN, &[]);
    for (caller, email) in [(ann, json!("ann@shop.example")), (Caller::VISITOR, json!(null))] {
        shop.caller = caller;
        let guest = shop.call("whoami", json!({}))?;
        assert_eq!([&guest["is_visitor"], &guest["email"]], [&json!(email.is_null()), &email]);
        assert_eq!(shop.call("sign", json!({"text": "hello"}))?["guest"], guest);
        assert_eq!(shop.watch("whoami", json!({})).next(&mut shop), Some(Ok(guest)));
    }
    shop.assert_replays();
    Ok(())
}

#[quorate_guest::service(claims = ["email"])]
mod curious {
    use quorate_guest::Context;

    #[command]
    fn read(context: &Context, claim: String) -> Option<String> {
        context.claim(&claim)
    }
}

#[test]
fn a_service_sees_only_the_claims_that_it_names() -> Result<(), Failure> {
    let mut service = Harness::<curious::Module>::new();
    for claim in ["email", "phone"] {
        service.accounts.set_claim(service.caller.id, claim, "known");
    }
    assert_eq!(service.call("read", json!({"claim": "email"}))?, "known");
    assert_eq!(service.call("read", json!({"claim": "phone"}))?, json!(null));
    Ok(())
}
