//! A shop that talks to the outside in both directions. Its workflow is an enum in a row.

#[cfg(test)]
mod tests;

quorate_guest::export!(shop::Module);

/// Sells orders, which a payment provider charges and refunds.
#[quorate_guest::service(claims = ["email", "email_verified"])]
pub mod shop {
    use quorate_guest::outbox::{Answer, Outbox, Request, Webhook};
    use quorate_guest::*;

    #[derive(Clone, Copy, PartialEq, Eq, Data, Codec)]
    enum State {
        Charging,
        Paid,
        Failed,
        /// The charge may have taken effect.
        AskThePayer,
        Refunding,
        Refunded,
        Disputed,
    }

    #[derive(Data, Codec)]
    struct Order {
        cents: u32,
        state: State,
        /// The number of times that the handler of the charge has taken effect.
        answers: u32,
        /// The end of the receipt: its status, `NotSent` or `Unknown`.
        receipt: Option<String>,
        disputes: u32,
    }

    /// The body of each request.
    #[derive(Data)]
    struct Payment {
        order: u64,
        cents: u32,
    }

    /// A caller, as a function sees it.
    #[derive(Data, Codec)]
    struct Guest {
        id: u64,
        name: String,
        is_visitor: bool,
        email: Option<String>,
        is_verified: bool,
    }

    #[derive(Data, Codec)]
    struct Signature {
        number: u64,
        text: String,
        guest: Guest,
    }

    #[table(id)]
    const ORDERS: Table<u64, Order> = Table::new(1);
    #[table(id)]
    const GUESTBOOK: Table<u64, Signature> = Table::new(2);
    /// The only row has the key 0, and the number of the last signature.
    const LAST_SIGNATURE: Table<u64, u64> = Table::new(3);

    const CHARGES: Outbox<u64, u32> = Outbox::new("charges", "payments").repeat_for_hours(23);
    const REFUNDS: Outbox<u64, ()> = Outbox::new("refunds", "payments").repeat_for_hours(23);
    /// The mail service knows no idempotency keys, so a receipt leaves at most once.
    const RECEIPTS: Outbox<u64, ()> = Outbox::new("receipts", "mail");
    const RENEWALS: JobQueue<u64, u32> = JobQueue::new("renewals");

    fn find(store: &dyn ReadStore, order: u64) -> Result<Order, Failure> {
        let missing = || Failure::of(errors::NOT_FOUND, format!("there is no order {order}"));
        ORDERS.get(store, &order).ok_or_else(missing)
    }

    /// Stores an order, and charges it.
    #[command]
    fn buy(store: &mut dyn WriteStore, order: u64, cents: u32) -> Result<(), Failure> {
        if ORDERS.get(store, &order).is_some() {
            return Err(Failure::of(errors::DUPLICATE, format!("order {order} exists")));
        }
        let row = Order { cents, state: State::Charging, answers: 0, receipt: None, disputes: 0 };
        ORDERS.put(store, &order, &row);
        let request = Request::post("/charges").json(&Payment { order, cents });
        CHARGES.send(store, &order, &cents, request)
    }

    /// Buys at a later time, in microseconds since 1970.
    #[command]
    fn renew(store: &mut dyn WriteStore, order: u64, cents: u32, due_us: u64) {
        RENEWALS.put(store, &order, due_us, &cents);
    }

    #[job(RENEWALS)]
    fn renewal_is_due(
        _: &Context,
        store: &mut dyn WriteStore,
        order: u64,
        cents: u32,
    ) -> Result<(), Failure> {
        buy(store, order, cents)
    }

    #[answer(CHARGES)]
    fn charged(
        store: &mut dyn WriteStore,
        order: u64,
        cents: u32,
        answer: Answer,
    ) -> Result<(), Failure> {
        let mut row = find(store, order)?;
        row.answers += 1;
        row.state = match answer {
            Answer::Status(200..300, _) => State::Paid,
            Answer::Status(..) | Answer::NotSent => State::Failed,
            Answer::Unknown => State::AskThePayer,
        };
        ORDERS.put(store, &order, &row);

        if row.state != State::Paid {
            return Ok(());
        }
        RECEIPTS.send(store, &order, &(), Request::post("/send").json(&Payment { order, cents }))
    }

    #[answer(RECEIPTS)]
    fn mailed(store: &mut dyn WriteStore, order: u64, _: (), answer: Answer) {
        let Some(mut row) = ORDERS.get(store, &order) else { return };
        row.receipt = Some(match answer {
            Answer::Status(status, _) => status.to_string(),
            Answer::NotSent => "NotSent".to_owned(),
            Answer::Unknown => "Unknown".to_owned(),
        });
        ORDERS.put(store, &order, &row);
    }

    /// Gives the money of a paid order back.
    #[command]
    fn refund(store: &mut dyn WriteStore, order: u64) -> Result<(), Failure> {
        let row = find(store, order)?;
        if row.state != State::Paid {
            return Err(Failure::of(
                errors::INVALID_ARGUMENT,
                format!("order {order} is not paid"),
            ));
        }
        let request = Request::post("/refunds").json(&Payment { order, cents: row.cents });
        ORDERS.put(store, &order, &Order { state: State::Refunding, ..row });
        REFUNDS.send(store, &order, &(), request)
    }

    #[answer(REFUNDS)]
    fn refunded(store: &mut dyn WriteStore, order: u64, _: (), answer: Answer) {
        let Some(row) = ORDERS.get(store, &order) else { return };
        let state = match answer {
            Answer::Status(200..300, _) => State::Refunded,
            Answer::Status(..) | Answer::NotSent => State::Paid,
            Answer::Unknown => State::AskThePayer,
        };
        ORDERS.put(store, &order, &Order { state, ..row });
    }

    /// Takes an event such as `{"type": "dispute", "order": 7}`, and passes over other types.
    #[hook("payments", headers = ["webhook-id"])]
    fn payment_event(store: &mut dyn WriteStore, webhook: Webhook) -> Result<(), Failure> {
        let event: serde_json::Value = serde_json::from_slice(&webhook.body)
            .map_err(|error| Failure::of(errors::INVALID_ARGUMENT, error.to_string()))?;
        let (Some("dispute"), Some(order)) = (event["type"].as_str(), event["order"].as_u64())
        else {
            return Ok(());
        };
        let row = find(store, order)?;
        let disputes = row.disputes + 1;
        ORDERS.put(store, &order, &Order { state: State::Disputed, disputes, ..row });
        Ok(())
    }

    /// Removes an order. The handler of its charge then fails.
    #[command]
    fn forget(store: &mut dyn WriteStore, order: u64) {
        ORDERS.delete(store, &order);
    }

    /// Returns an order.
    #[query]
    fn status(store: &dyn ReadStore, order: u64) -> Result<Order, Failure> {
        find(store, order)
    }

    /// Returns the caller.
    #[query(public)]
    fn whoami(context: &Context) -> Guest {
        Guest {
            id: context.caller.id,
            name: context.caller.name.clone(),
            is_visitor: context.caller.is_visitor(),
            email: my_email(context),
            is_verified: context.claim("email_verified").is_some(),
        }
    }

    /// Returns the address in the token of any user.
    #[query(role = "public")]
    fn my_email(context: &Context) -> Option<String> {
        context.claim("email")
    }

    /// Writes into the guestbook.
    #[command(public)]
    fn sign(context: &Context, store: &mut dyn WriteStore, text: String) -> Signature {
        let number = LAST_SIGNATURE.get(store, &0).unwrap_or(0) + 1;
        let signature = Signature { number, text, guest: whoami(context) };
        LAST_SIGNATURE.put(store, &0, &number);
        GUESTBOOK.put(store, &number, &signature);
        signature
    }

    /// Returns how often the guestbook was signed.
    #[query(public)]
    fn signatures(store: &dyn ReadStore) -> u64 {
        LAST_SIGNATURE.get(store, &0).unwrap_or(0)
    }

    /// Returns a signature.
    #[query(role = "clerks")]
    fn signature(store: &dyn ReadStore, number: u64) -> Result<Signature, Failure> {
        let missing = || Failure::of(errors::NOT_FOUND, format!("there is no signature {number}"));
        GUESTBOOK.get(store, &number).ok_or_else(missing)
    }

    /// Removes a signature.
    #[command(role = "clerks")]
    fn erase(store: &mut dyn WriteStore, number: u64) {
        GUESTBOOK.delete(store, &number);
    }
}
