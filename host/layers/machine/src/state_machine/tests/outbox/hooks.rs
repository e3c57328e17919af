//! Tests of webhooks that come in.

use quorate_wire::outbound::Webhook;

use super::*;
use crate::state_machine::{BESIDE_FUEL_MAX, DELIVERY_AGE_US, WorkKind};
use crate::types::{ActivationRequest, PlaceCommand};

const DISPUTE: &str = r#"{"type": "dispute", "order": 1}"#;

impl Shop {
    pub(super) fn deliver(&mut self, receiver: &str, delivery: u8, body: &str) -> Outcome {
        let webhook = Webhook { headers: Vec::new(), body: body.into() };
        let (module, receiver, delivery) = (NAME.into(), receiver.into(), [delivery; 32]);
        let digest = self.view().active().unwrap().digest;
        self.run(OutboxCommand::Deliver { module, digest, receiver, delivery, webhook })
    }
}

#[test]
fn a_delivery_runs_once_and_is_forgotten_only_after_its_time() {
    let mut shop = Shop::with_order();
    assert_eq!(affected(&shop.deliver("payments", 1, DISPUTE)), 1);
    for (other, step_us, runs) in [(2, DELIVERY_AGE_US - HOUR_US, 0), (3, HOUR_US, 1)] {
        shop.cluster.log.time_us += step_us;
        shop.deliver("payments", other, "{}");
        assert_eq!(affected(&shop.deliver("payments", 1, DISPUTE)), runs);
    }
    assert_eq!(shop.order(1), "Disputed 0 - 2");
}

#[test]
fn a_delivery_whose_hook_has_failed_runs_when_it_is_repeated() {
    let mut shop = Shop::new();
    assert_eq!(refusal(&shop.deliver("payments", 1, DISPUTE)), "there is no order 1");
    assert_eq!(shop.view().first_job(), None);
    shop.call("buy(1, 500)");
    assert_eq!(affected(&shop.deliver("payments", 1, DISPUTE)), 1);
}

#[test]
fn a_delivery_gives_other_modules_company_as_a_command_does_and_is_no_job() {
    let mut shop = Shop::new();
    let is_known = |shop: &Shop| shop.view().has_delivery(NAME, "payments", &[1; 32]).unwrap();
    assert!(!is_known(&shop));
    assert_eq!(affected(&shop.deliver("payments", 1, "{}")), 1);
    assert!(is_known(&shop));

    let machine = &shop.cluster.node.machine;
    assert!(machine.contested_work().has_company("other", shop.view().time_us()));
    assert_eq!(machine.spent(NAME, WorkKind::Job).total, 0);
}

#[test]
fn a_hook_takes_no_call_no_other_receiver_and_no_large_body() {
    let mut shop = Shop::with_order();
    let [called] = shop.cluster.run([module(&shop.guest, "CALL payment_event()")]);
    assert!(refusal(&called).contains("there is no call"), "{called:?}");
    assert!(refusal(&shop.deliver("mail", 1, DISPUTE)).contains("has a hook for 'mail'"));
    let large = " ".repeat(BODY_BYTES_MAX) + DISPUTE;
    assert!(refusal(&shop.deliver("payments", 1, &large)).contains("a webhook may have"));
    assert_eq!(shop.order(1), "Charging 0 - 0");
}

#[test]
fn a_hook_beside_the_default_module_has_fuel_for_its_bytes() {
    let runtime = runtime_of(Codegen::Native);
    let guest = Guest::built(&runtime, "shop-1.0.0.wasm");
    let Shop { mut cluster, guest, .. } =
        Shop::before_installation(&Disk::memory(), &runtime, guest);
    let default_module = Guest::built(&runtime, "kv-1.0.0.wasm");
    cluster.ready(&default_module);
    assert_eq!(affected(&cluster.host(default_module.activate(None))), 1);
    cluster.ready(&guest);
    let order = PlaceCommand::Activate(ActivationRequest::new(guest.digest(), None));
    assert_eq!(affected(&cluster.host(order.at(Some(NAME)))), 1);

    let granted = [(1, 2), (2, BODY_BYTES_MAX)].map(|(delivery, bytes)| {
        let webhook = Webhook { headers: Vec::new(), body: vec![b' '; bytes] };
        let (module, receiver, delivery) = (NAME.into(), "payments".into(), [delivery; 32]);
        let deliver =
            OutboxCommand::Deliver { module, digest: guest.digest(), receiver, delivery, webhook };
        let command = cluster.client.host(HostCommand::Outbox(deliver));
        let entry = cluster.log.commands(&[command]);
        cluster.node.applier.explain(entry).unwrap().unwrap().commands[0].runs[0].granted
    });
    assert_eq!(granted, [BESIDE_FUEL_MAX, quorate_wire::fuel::RAISED_MAX]);
}
