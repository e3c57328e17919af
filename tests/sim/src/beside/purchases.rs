//! The shop charges cards and sends receipts, while its versions change and its leaders are killed,
//! cut off and asked to hand over. In the end, its rows are compared with what the receivers got.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate::wasm::Request;
use quorate_wire::{Body, Value, errors};

use super::{HOLDER_MS, OPERATOR_MS, User};
use crate::dice::Dice;
use crate::faults::{cut_both, transfer};
use crate::frontend::Running;
use crate::native::beside::SHOPS;
use crate::provider::{DELAYS, FAILURES, Provider, REFUSALS, SILENCES};
use crate::scenario::Scenario;
use crate::world::World;

const SWAPS: &str = "shop: versions activated";
const REPEATED_CHARGES: &str = "shop: charges that arrived again";
const UNKNOWN_RECEIPTS: &str = "shop: receipts whose outcome is unknown";
/// The events that the scenario must reach.
pub const EVENTS: [&str; 7] =
    [REFUSALS, FAILURES, SILENCES, DELAYS, SWAPS, REPEATED_CHARGES, UNKNOWN_RECEIPTS];

const BUYERS: u64 = 4;
/// Number of times that the leader is killed, cut off, and asked to hand over.
const ROUNDS: u64 = 2;
/// The time before each of these faults, and the duration of a cut, in milliseconds.
const CALM_MS: RangeInclusive<u64> = 200..=700;
const CUT_MS: RangeInclusive<u64> = 300..=2000;
/// Time limit of each wait, in milliseconds. It exceeds a claim and the pauses of several attempts.
const WAIT_MS: u64 = 90_000;

/// For each order by its number, whether its buyer was told of a success.
type Purchases = Arc<Mutex<Vec<bool>>>;

/// An order, as the shop shows it.
#[derive(Debug)]
struct Order {
    state: String,
    answers: String,
    receipt: String,
}

impl World {
    /// Runs the whole scenario on a founded cluster. Returns false if the plan has another one.
    pub(crate) fn sells_orders(&mut self) -> bool {
        if self.plan.scenario != Some(Scenario::Shop) {
            return false;
        }
        self.open();
        let user = User { writer: self.writer(), dice: Arc::new(Dice::new(self.context.seed)) };
        let purchases = Purchases::default();
        self.start_client(user.clone().swap_shops());
        for _ in 0..BUYERS {
            self.start_client(user.clone().buy(Arc::clone(&purchases)));
        }

        let has_sold = |_: &Self| purchases.lock().contains(&true);
        if !self.until(WAIT_MS, "the shop sells", has_sold)
            || !(0..3 * ROUNDS).all(|turn| self.disturb_leader(&user.dice, turn))
        {
            return true;
        }

        self.context.provider.lock().is_well = true;
        if self.heal()
            && self.until(WAIT_MS, "all requests end", Self::is_shop_idle)
            && self.settle()
        {
            let acknowledged = purchases.lock().clone();
            self.check_orders(&acknowledged);
            self.check_at_the_end();
        }
        true
    }

    /// Returns false after a violation.
    fn disturb_leader(&mut self, dice: &Dice, turn: u64) -> bool {
        if !self.until(WAIT_MS, "all members serve", |world| world.agreed_leader().is_some()) {
            return false;
        }
        self.rest(dice.within(&CALM_MS));
        let Some((leader, _)) = self.leader() else { return true };
        let others: Vec<_> = self.members().into_iter().filter(|at| *at != leader).collect();
        match turn % 3 {
            0 => self.crash(leader, "it is killed among requests", true),
            1 => {
                for other in others {
                    cut_both(self, leader, other);
                }
                self.rest(dice.within(&CUT_MS));
                self.network.heal();
            }
            _ => transfer(self, *dice.pick(&others)),
        }
        self.context.violation().is_none()
    }

    fn is_shop_idle(&self) -> bool {
        let Some(running) = self.leader().and_then(|(at, _)| self.running(at)) else {
            return false;
        };
        let view = running.cluster.machine().view();
        view.place(Some("shop")).first_job.is_none()
            && view.receiver_backlogs().is_ok_and(|backlogs| backlogs.is_empty())
    }

    fn check_orders(&mut self, acknowledged: &[bool]) {
        let (at, count) = (self.members()[0], acknowledged.len() as u64);
        let Some(orders) = self.run_on(at, |running| read_orders(running, count)).flatten() else {
            return self.context.violate(format!("host {at} does not show the orders"));
        };

        let provider = self.context.provider.lock();
        if let Err(what) = compare(&orders, acknowledged, &provider) {
            self.context.violate(what);
        }
        if provider.arrivals.values().any(|keys| keys.len() > 1) {
            self.context.count(REPEATED_CHARGES);
        }
        if orders.values().any(|order| order.receipt == "Unknown") {
            self.context.count(UNKNOWN_RECEIPTS);
        }
    }
}

impl User {
    async fn swap_shops(self) {
        for version in SHOPS.into_iter().cycle() {
            if !self.pause(&OPERATOR_MS).await {
                return;
            }
            self.install(version).await;
            let statement = format!("ACTIVATE MODULE '{version}' BESIDE QUORUM");
            if let Some(Ok(_)) = self.order(&statement).await {
                self.writer.context.count(SWAPS);
            }
        }
    }

    async fn buy(self, purchases: Purchases) {
        while self.pause(&HOLDER_MS).await {
            let order = purchases.lock().len();
            purchases.lock().push(false);
            let statement = format!("CALL buy({order}, 500)");
            let answer = self.ask(&["SET module = 'shop'", statement.as_str()]).await;
            purchases.lock()[order] = matches!(answer, Some(Ok(_)));
        }
    }
}

/// Returns the orders that exist among the first `count`, or `None` if a query fails.
async fn read_orders(running: Running, count: u64) -> Option<BTreeMap<u64, Order>> {
    let connection = running.connect()?;
    connection.ask(Request::Text("SET module = 'shop'".to_owned())).await?.0.ok()?;

    let mut orders = BTreeMap::new();
    for number in 0..count {
        let reply = match connection.ask(Request::Text(format!("CALL status({number})"))).await?.0 {
            Err(failure) if errors::NOT_FOUND.is(&failure) => continue,
            answer => answer.ok()?,
        };
        let Body::Rows(rows) = reply.body else { return None };
        let [_, state, answers, receipt, _] = &rows.rows.first()?[..] else { return None };
        let [state, answers, receipt] = [state, answers, receipt].map(text_of);
        orders.insert(number, Order { state, answers, receipt });
    }
    Some(orders)
}

fn text_of(value: &Value) -> String {
    match value {
        Value::Text(text) => text.clone(),
        Value::UInt(number) => number.to_string(),
        Value::Int(number) => number.to_string(),
        _ => String::new(),
    }
}

/// Returns the first promise that is broken. A handler that runs twice also sends twice, so the
/// handlers come first.
fn compare(
    orders: &BTreeMap<u64, Order>,
    acknowledged: &[bool],
    provider: &Provider,
) -> Result<(), String> {
    for (number, order) in orders {
        if order.answers != "1" || order.receipt.is_empty() {
            return Err(format!("a handler has not run once: order {number} is {order:?}"));
        }
    }

    let mut all_keys = BTreeSet::new();
    for (effect @ (receiver, number), keys) in &provider.arrivals {
        if receiver == "mail" && keys.len() > 1 {
            return Err(format!("a request that is not repeatable arrives twice: {effect:?}"));
        }
        if keys.iter().any(|key| *key != keys[0]) {
            return Err(format!("an effect has two keys: {effect:?} has {keys:?}"));
        }
        if !all_keys.insert(&keys[0]) || !orders.contains_key(number) {
            return Err(format!("{effect:?} has the key of another effect, or no order"));
        }
    }

    for (number, is_acknowledged) in (0_u64..).zip(acknowledged) {
        let has_acted = |receiver: &str| provider.effects.contains(&(receiver.to_owned(), number));
        let order = orders.get(&number);
        let is_true = order.map_or(!*is_acknowledged, |order| {
            let is_receipt_true = match order.receipt.as_str() {
                "Unknown" => true,
                status => has_acted("mail") == (status == "200"),
            };
            order.state == "Paid" && has_acted("payments") && is_receipt_true
        });
        if !is_true {
            return Err(format!("the buyer or a receiver contradicts order {number}: {order:?}"));
        }
    }
    Ok(())
}
