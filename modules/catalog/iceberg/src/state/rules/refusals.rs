//! Keeps the latest refusals by commit rules, for `quorate.rule_refusals`.
//!
//! An *epilogue* is a statement that the host runs after a request has ended.
//!
//! A refused request has no command, so its evaluation names an
//! [epilogue](quorate_guest::requests::end_with), which becomes the command [`Refused`]. A large
//! restore or merge has a command that gives it up, and that command carries the refusal. If a
//! rule objects only in `apply`, the host evaluates the request again, and so gets the epilogue.
//!
//! A *binding* attaches a rule to an object. A table is *erased* by `ERASE TABLE`.

use std::collections::BTreeMap;

use quorate_guest::requests::end_with;
use quorate_guest::{
    Caller, Context, Failure, ReadStore, Table, Tokens, WriteStore, codec, versioned,
};
use quorate_sql::quote_string;

use super::counts::RefusalCount;
use crate::shared::grants::{ObjectType, Securable};
use crate::shared::keys::tag;

/// The refusals by a number that counts down, so that the latest one is the first.
pub const REFUSALS: Table<u64, Kept> = Table::new(tag::REFUSALS);
/// The number of refusals that a cluster keeps.
const KEPT_MAX: u64 = 1000;
/// The sizes of a name and of the reason, in bytes. Quoting at most doubles a text, and an epilogue
/// has at most 4 KiB.
const NAME_BYTES_MAX: usize = 300;
const REASON_BYTES_MAX: usize = 1000;
/// The first words of the epilogue.
const STATEMENT: &str = "COUNT REFUSAL BY";

/// The refusal of a change by a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    pub by: RefusalCount,
    /// The table or view. If the refused change was its creation, it has no id, so this names all
    /// tables or views of its database.
    pub on: Securable,
    /// Its name, with that of the catalog.
    pub object: String,
    pub user: String,
    /// The reason with its values, which only readers of the table may learn.
    pub reason: String,
}
codec!(struct Refused { by, on, object, user, reason });

/// The last of some refusals with the same rule, object and user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kept {
    pub refused: Refused,
    pub count: u64,
    pub time_us: u64,
}
versioned!(struct Kept { 1 = { refused, count, time_us } });

impl Refused {
    /// Names the branch whose merge was refused.
    pub fn of_merge(self, branch: &str) -> Self {
        Self { reason: format!("merge of branch {branch}: {}", self.reason), ..self }
    }

    /// Cuts the texts to the sizes that are kept.
    pub fn shortened(mut self) -> Self {
        let cut = |text: &mut String, max| text.truncate(text.floor_char_boundary(max));
        for name in [&mut self.by.rule, &mut self.object, &mut self.user] {
            cut(name, NAME_BYTES_MAX);
        }
        cut(&mut self.reason, REASON_BYTES_MAX);
        self
    }

    /// Names the epilogue that records the refusal. The audit log gets this statement, and hides
    /// the text after `SECRET =`.
    pub fn announce(&self, store: &dyn ReadStore) {
        let Self { by, on, object, user, reason } = self.clone().shortened();
        let [rule, object, user, reason] =
            [by.rule, object, user, reason].map(|it| quote_string(&it));
        let Securable { catalog, database, object: id, object_type } = on;
        let kind = object_type.keyword();
        let failed = if by.has_failed { " FAILED" } else { "" };

        let statement = format!(
            "{STATEMENT} {rule}{failed} ON {kind} {object} FOR {user} IDS {catalog} {database} {id} \
             SECRET = {reason}"
        );
        end_with(store, &statement);
    }

    /// Withdraws the epilogue, because the client will not get the refusal.
    pub fn withdraw(store: &dyn ReadStore) {
        end_with(store, "");
    }

    /// Reads the epilogue. Returns `None` for another statement, or another caller than the host.
    pub fn parse(context: &Context, text: &str) -> Result<Option<Self>, Failure> {
        let tokens = &mut Tokens::new(text);
        if context.caller.id != Caller::HOST.id || !tokens.accept(STATEMENT) {
            return Ok(None);
        }

        let by = RefusalCount { rule: tokens.string()?, has_failed: tokens.accept("FAILED") };
        let kind = match tokens.accept("ON VIEW") {
            true => ObjectType::View,
            false => tokens.expect("ON TABLE").map(|()| ObjectType::Table)?,
        };
        let object = tokens.string()?;
        let user = tokens.expect("FOR").and_then(|()| tokens.string())?;
        tokens.expect("IDS")?;
        let on = Securable::object(tokens.number()?, tokens.number()?, kind, tokens.number()?);
        let reason = tokens.expect("SECRET =").and_then(|()| tokens.string())?;
        tokens.end().map(|()| Some(Self { by, on, object, user, reason }))
    }

    /// Counts and keeps the refusal.
    pub fn apply(self, context: &Context, store: &mut dyn WriteStore) {
        // This raises the count of the rule's binding.
        self.by.apply(context, store);

        // A repeated refusal only raises the count of its row, and so pushes out no other row.
        let latest: Vec<_> = REFUSALS.iter(store).collect();
        let is_same = |Kept { refused: known, .. }: &Kept| {
            (&known.by.rule, known.on, &known.object, &known.user)
                == (&self.by.rule, self.on, &self.object, &self.user)
        };
        let (key, count) = match latest.iter().find(|(_, kept)| is_same(kept)) {
            Some((key, kept)) => (*key, kept.count + 1),
            None => (latest.first().map_or(u64::MAX - KEPT_MAX, |(key, _)| key - 1), 1),
        };
        REFUSALS.put(store, &key, &Kept { refused: self, count, time_us: context.time_us });

        if count == 1 && latest.len() as u64 >= KEPT_MAX {
            REFUSALS.delete(store, &surplus(&latest));
        }
    }
}

/// Returns the key of the oldest refusal of the user who has the most. So a job that keeps failing
/// pushes out only its own refusals.
fn surplus(all: &[(u64, Kept)]) -> u64 {
    let mut keys = BTreeMap::<&str, Vec<u64>>::new();
    all.iter().for_each(|(key, kept)| keys.entry(&kept.refused.user).or_default().push(*key));
    let most = keys.values().max_by_key(|own| (own.len(), own.last()));
    *most.and_then(|own| own.last()).expect("the list is full")
}

/// Removes the refusals of tables that are erased, because their reasons have values from rows.
pub fn erase(store: &mut dyn WriteStore, tables: &[u64]) {
    let all = REFUSALS.iter(store).filter(|(_, kept)| tables.contains(&kept.refused.on.object));
    let keys: Vec<_> = all.map(|(key, _)| key).collect();
    keys.iter().for_each(|key| REFUSALS.delete(store, key));
}
