//! The shop charges cards and sends receipts, while its versions change and its leaders are killed,
//! cut off and asked to hand over. In the end, its rows are compared with what the receivers got.
//! Then a backup from among the faults is restored, and all this happens again.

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
use crate::restore::RESTORES;
use crate::scenario::Scenario;
use crate::world::World;

const SWAPS: &str = "shop: versions activated";
const REPEATED_CHARGES: &str = "shop: charges that arrived again";
const UNKNOWN_RECEIPTS: &str = "shop: receipts whose outcome is unknown";
const RENEWALS: &str = "shop: orders left to a job";
const LATE_CHARGES: &str = "shop: charges whose hours a restore has outlasted";
const NEW_RECEIPTS: &str = "shop: receipts sent after a restore";
/// The events that the scenario must reach.
pub const EVENTS: [&str; 11] = [
    REFUSALS,
    FAILURES,
    SILENCES,
    DELAYS,
    SWAPS,
    REPEATED_CHARGES,
    UNKNOWN_RECEIPTS,
    RENEWALS,
    RESTORES,
    LATE_CHARGES,
    NEW_RECEIPTS,
];

const BUYERS: u64 = 4;
/// Number of times that the leader is killed, cut off, and asked to hand over.
const ROUNDS: u64 = 2;
/// The time before each of these faults, and the duration of a cut, in milliseconds.
const CALM_MS: RangeInclusive<u64> = 200..=700;
const CUT_MS: RangeInclusive<u64> = 300..=2000;
/// Time limit of each wait, in milliseconds. It exceeds a claim and the pauses of several attempts.
const WAIT_MS: u64 = 90_000;
/// Probability that a job makes an order, in millionths, and the job's delay in milliseconds.
const RENEWAL_RATE: u64 = 200_000;
const RENEWAL_MS: RangeInclusive<u64> = 0..=1500;

const MINUTE_MS: u64 = 60_000;
/// The time for which the shop repeats a charge.
const REPEAT_MS: u64 = 23 * 60 * MINUTE_MS;
const RESTORE_COUNT: RangeInclusive<u64> = 1..=2;
/// The times from the end of a cluster until its restore. After a day, jobs would pause.
const DOWNTIMES_MS: [u64; 3] = [0, MINUTE_MS, REPEAT_MS + 30 * MINUTE_MS];
/// The time for which a restored cluster sells before its operator resumes the outboxes.
const HOLD_MS: RangeInclusive<u64> = 200..=1500;

/// For each order by its number, whether its buyer was told of a success.
type Purchases = Arc<Mutex<Vec<bool>>>;

/// The facts that the surviving history must agree with.
#[derive(Default)]
struct OrderBook {
    purchases: Purchases,
    /// The number of the first order after the last restore. An earlier order may be lost.
    first_new_order: u64,
    /// True if a restore has come after the hours in which a charge is repeated.
    is_late: bool,
}

impl OrderBook {
    fn is_restored(&self) -> bool {
        self.first_new_order > 0
    }

    /// Takes back the successes that came after a backup. Their numbers are not used again.
    fn go_back(&mut self, mut acknowledged: Vec<bool>, downtime_ms: u64) {
        let mut purchases = self.purchases.lock();
        acknowledged.resize(purchases.len(), false);
        *purchases = acknowledged;
        self.first_new_order = purchases.len() as u64;
        self.is_late |= downtime_ms >= REPEAT_MS;
    }
}

/// A point of the history, and the purchases at that point.
struct Backup {
    lsn: u64,
    acknowledged: Vec<bool>,
}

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
        let dice = Arc::new(Dice::new(self.context.seed));
        let mut book = OrderBook::default();
        for _ in 0..dice.within(&RESTORE_COUNT) {
            let Some(backup) = self.trade(&dice, &book) else { return true };
            let downtime_ms = *dice.pick(&DOWNTIMES_MS);
            book.go_back(backup.acknowledged, downtime_ms);
            self.context.provider.lock().is_held = true;
            if !self.restore(backup.lsn, downtime_ms) {
                return true;
            }
        }
        self.trade(&dice, &book);
        true
    }

    /// Lets the shop sell among faults until a checked end. Returns a backup from among the faults,
    /// or `None` after a violation.
    fn trade(&mut self, dice: &Arc<Dice>, book: &OrderBook) -> Option<Backup> {
        self.open();
        self.context.provider.lock().is_well = false;
        let user = User { writer: self.writer(), dice: Arc::clone(dice) };
        self.start_client(user.clone().swap_shops());
        for _ in 0..BUYERS {
            self.start_client(user.clone().buy(Arc::clone(&book.purchases)));
        }
        if book.is_restored() {
            self.start_client(user.resume_outboxes());
        }
        if !self.until(WAIT_MS, "the shop sells", |_| book.purchases.lock().contains(&true)) {
            return None;
        }

        let turns = if book.is_restored() { 3 } else { 3 * ROUNDS };
        let (backup_turn, mut backup) = (dice.below(turns), None);
        for turn in 0..turns {
            if !self.disturb_leader(dice, turn) {
                return None;
            }
            if turn == backup_turn {
                let lsn = self.oracle.lock().last_committed();
                backup = Some(Backup { lsn, acknowledged: book.purchases.lock().clone() });
            }
        }

        self.context.provider.lock().is_well = true;
        if self.heal()
            && self.until(WAIT_MS, "all requests end", Self::is_shop_idle)
            && self.settle()
        {
            self.check_orders(book);
            self.check_at_the_end();
        }
        if self.context.violation().is_none() { backup } else { None }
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

    fn check_orders(&mut self, book: &OrderBook) {
        let (at, count) = (self.members()[0], book.purchases.lock().len() as u64);
        let Some(orders) = self.run_on(at, |running| read_orders(running, count)).flatten() else {
            return self.context.violate(format!("host {at} does not show the orders"));
        };

        let provider = self.context.provider.lock();
        if let Err(what) = compare(&orders, book, &provider) {
            self.context.violate(what);
        }

        // A restore causes the first two events by itself, so they count only before it.
        let is_repeated = provider.arrivals.values().any(|arrivals| arrivals.len() > 1);
        let is_unknown = orders.values().any(|order| order.receipt == "Unknown");
        let is_sent = orders.range(book.first_new_order..).any(|(_, order)| order.receipt == "200");
        for (event, has_happened) in [
            (REPEATED_CHARGES, is_repeated && !book.is_restored()),
            (UNKNOWN_RECEIPTS, is_unknown && !book.is_restored()),
            (NEW_RECEIPTS, is_sent && book.is_restored()),
            (LATE_CHARGES, orders.values().any(|order| order.state == "AskThePayer")),
        ] {
            if has_happened {
                self.context.count(event);
            }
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

    /// Repeats the statement until it succeeds, because it is refused while a job is overdue.
    async fn resume_outboxes(self) {
        self.pause(&HOLD_MS).await;
        self.writer.context.provider.lock().is_held = false;
        while !matches!(self.order("ALTER SYSTEM RESUME OUTBOXES").await, Some(Ok(_))) {
            self.pause(&HOLDER_MS).await;
        }
    }

    async fn buy(self, purchases: Purchases) {
        while self.pause(&HOLDER_MS).await {
            let order = purchases.lock().len();
            purchases.lock().push(false);
            let statement = if self.dice.chance(RENEWAL_RATE) {
                self.writer.context.count(RENEWALS);
                let due_ms = self.writer.context.wall_ms() + self.dice.within(&RENEWAL_MS);
                format!("CALL renew({order}, 500, {})", due_ms * 1000)
            } else {
                format!("CALL buy({order}, 500)")
            };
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
    book: &OrderBook,
    provider: &Provider,
) -> Result<(), String> {
    for (number, order) in orders {
        if order.answers != "1" || (order.state == "Paid" && order.receipt.is_empty()) {
            return Err(format!("a handler has not run once: order {number} is {order:?}"));
        }
    }

    let mut all_keys = BTreeSet::new();
    for (effect @ (receiver, number), arrivals) in &provider.arrivals {
        let first = &arrivals[0];
        if receiver == "mail" && arrivals.len() > 1 {
            return Err(format!("a request that is not repeatable arrives twice: {effect:?}"));
        }
        if arrivals.iter().any(|arrival| arrival.key != first.key) {
            return Err(format!("an effect has two keys: {effect:?} has {arrivals:?}"));
        }
        if arrivals.iter().any(|arrival| arrival.wall_ms > first.wall_ms + REPEAT_MS) {
            return Err(format!("a request arrives after its hours: {effect:?} has {arrivals:?}"));
        }
        let has_order = orders.contains_key(number) || *number < book.first_new_order;
        if !all_keys.insert(&first.key) || !has_order {
            return Err(format!("{effect:?} has the key of another effect, or no order"));
        }
    }

    let acknowledged = book.purchases.lock().clone();
    for (number, is_acknowledged) in (0_u64..).zip(acknowledged) {
        let has_acted = |receiver: &str| provider.effects.contains(&(receiver.to_owned(), number));
        let order = orders.get(&number);
        let is_true = order.map_or(!is_acknowledged, |order| {
            let is_receipt_true = match order.receipt.as_str() {
                "Unknown" => true,
                status => has_acted("mail") == (status == "200"),
            };
            match order.state.as_str() {
                "Paid" => has_acted("payments") && is_receipt_true,
                state => state == "AskThePayer" && book.is_late,
            }
        });
        if !is_true {
            return Err(format!("the buyer or a receiver contradicts order {number}: {order:?}"));
        }
    }
    Ok(())
}
