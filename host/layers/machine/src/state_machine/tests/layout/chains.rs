//! An author writes a random chain of [versions](super::chain_versions), with mistakes. An operator
//! activates some of them, skips others and rolls back, while clients write rows and jobs.
//!
//! The oracle knows no layouts. It has the values that clients have written, and the number that the
//! author wants to add to them with each schema. Each activation must be refused, or need the token,
//! or keep every value.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_wire::{Codec, Value};

use super::bank::{Approval, Bank, NAME};
use super::chain_versions::{
    Encoding, PLACES, Rows, STEPS_MAX, Step, Type, Values, Version, added,
};
use super::random_types::Dice;
use crate::faults::{Repair, take_out};
use crate::state_machine::jobs;
use crate::types::Level;
use crate::wasm::{Request, Runtime};

const VERSIONS: usize = 6;
const ATTEMPTS: usize = 8;
const IDS: usize = 6;
const FIELDS: [&str; 3] = ["a", "b", "c"];
/// The number of chains, unless `QUORATE_CHAINS` asks for more.
const CHAINS: u64 = 150;

fn random_encoding(dice: &mut Dice) -> Encoding {
    Encoding { is_signed: dice.below(2) == 0, is_by_hand: dice.below(5) == 0 }
}

/// Adds, removes or changes a field. The field `a` always stays.
fn edit(edited: &mut Type, dice: &mut Dice) {
    let name = dice.pick(&FIELDS);
    if name == "a" || dice.below(3) > 0 || edited.fields.remove(name).is_none() {
        edited.fields.insert(name.to_owned(), random_encoding(dice));
    }
}

/// Adds a conversion or a migration, which may use the wrong type.
fn add_step(version: &mut Version, dice: &mut Dice) {
    let (table, is_by_hand) = (dice.below(2), dice.below(3) == 0);
    let old = version.types[table].clone();
    edit(&mut version.types[table], dice);
    if dice.below(4) == 0 {
        version.types[table].key_bytes = dice.pick(&[4, 8]);
    }
    let reads = if dice.below(4) == 0 { version.types[table].clone() } else { old.clone() };
    let writes = (is_by_hand && dice.below(6) == 0).then_some(old);

    // An author who drops a function gives up the schemas before it.
    let replaced = version.steps.iter().position(|step| step.is_by_hand && is_by_hand);
    let dropped = replaced.map_or(usize::from(version.steps.len() == STEPS_MAX), |at| at + 1);
    version.steps.drain(..dropped);
    let (from, adds) = (version.schema, 10i64.pow(version.schema));
    version.steps.push(Step { from, table, is_by_hand, reads, writes, adds });
    version.schema += 1;
}

/// Lets the functions of earlier schemas do the work of the later ones too, where the compiler has
/// made the author look at them: the table no longer has the type that a later one reads.
fn completed(mut version: Version) -> Version {
    let steps = version.steps.clone();
    for step in &mut version.steps {
        let later = steps.iter().filter(|it| it.table == step.table && it.from > step.from);
        let is_forced = |it: &&Step| step.is_by_hand || it.reads != version.types[it.table];
        step.adds += later.filter(is_forced).map(|it| it.adds).sum::<i64>();
    }
    version
}

/// Returns the versions, and the table and the number of the step from each schema.
fn chain(dice: &mut Dice) -> (Vec<Version>, BTreeMap<u32, (usize, i64)>) {
    let mut first = || Type { key_bytes: 4, fields: [("a".into(), random_encoding(dice))].into() };
    let types = [first(), first(), first()];
    let mut version = Version { number: 0, schema: 1, types, steps: Vec::new(), serves: false };
    let (mut all, mut meant) = (vec![version.clone()], BTreeMap::new());
    for number in 1..VERSIONS {
        match dice.below(5) {
            0 | 1 => edit(&mut version.types[dice.below(PLACES)], dice),
            _ => add_step(&mut version, dice),
        }
        meant.extend(version.steps.iter().map(|step| (step.from, (step.table, step.adds))));
        version.serves = dice.below(2) == 0 && version.steps.iter().all(|step| !step.is_by_hand);
        all.push(completed(Version { number, ..version.clone() }));
    }
    (all, meant)
}

struct Operator {
    bank: Bank,
    dice: Dice,
    versions: Vec<Version>,
    meant: BTreeMap<u32, (usize, i64)>,
    /// The values that clients have written, in the schema of `active`.
    model: [Rows; PLACES],
    active: usize,
}

impl Operator {
    fn write(&mut self, place: usize, id: u32, values: Option<Values>) {
        self.bank.run((place as u8, id, values.clone()).pack().into()).unwrap();
        match values {
            Some(values) => self.model[place].insert(id, values),
            None => self.model[place].remove(&id),
        };
    }

    fn write_some(&mut self) {
        let (place, id) = (self.dice.below(PLACES), self.dice.below(IDS) as u32);
        let names = self.versions[self.active].types[place].fields.keys();
        let values = names.map(|name| (name.clone(), self.dice.pick(&[0, 7, 1001])));
        let values: Values = values.filter(|(_, value)| *value != 0).collect();
        let is_deletion = self.dice.below(6) == 0;
        self.write(place, id, (!is_deletion).then_some(values));
    }

    /// Returns all values as the active version reads them.
    fn read(&self) -> Result<[Rows; PLACES], String> {
        let answer = self.bank.rows(&Request::Bytes(Vec::new())).concat();
        let [Value::Bytes(packed)] = &answer[..] else { panic!("{answer:?}") };
        let (first, second, indexed) = <(Rows, Rows, Vec<u32>)>::unpack(packed).unwrap();
        let by_a = first.iter().filter_map(|(id, values)| Some((*values.get("a")?, *id)));
        if !BTreeSet::from_iter(by_a).into_iter().map(|(_, id)| id).eq(indexed.clone()) {
            return Err(format!("the index has {indexed:?} for {first:?}"));
        }

        let waiting = jobs::list(self.bank.view().store(), NAME, usize::MAX).unwrap();
        let job = |job: &jobs::Job| {
            let id = u32::from_be_bytes(*job.id.key.last_chunk().unwrap());
            (id, self.versions[self.active].payload(&job.payload))
        };
        Ok([first, second, waiting.iter().map(job).collect()])
    }

    /// Brings the model to the version that is active now, and compares all values.
    fn follow(&mut self, has_token: bool) -> Result<(), String> {
        let old_schema = self.versions[self.active].schema;
        let before =
            std::mem::replace(&mut self.active, self.bank.active().unwrap().parse().unwrap());
        let version = self.versions[self.active].clone();
        for (_, (table, adds)) in
            self.meant.iter().filter(|it| (old_schema..version.schema).contains(it.0))
        {
            // A function that gets a field and returns a type without it drops that field by design.
            let first = version.steps.iter().find(|it| it.table == *table && it.from >= old_schema);
            let is_dropped = |name: &String| {
                first.is_some_and(|step| {
                    let written = step.writes.as_ref().unwrap_or(&version.types[*table]);
                    step.reads.fields.contains_key(name) && !written.fields.contains_key(name)
                })
            };
            for values in self.model[*table].values_mut() {
                *values = added(std::mem::take(values), *adds);
                values.retain(|name, _| !is_dropped(name));
            }
        }

        let read = self.read()?;
        if has_token && before != self.active {
            // The operator has accepted whatever became of the values, and clients go on from there.
            for (place, rows) in read.into_iter().enumerate() {
                self.model[place].clear();
                rows.into_iter().for_each(|(id, values)| self.write(place, id, Some(values)));
            }
        } else if read != self.model {
            return Err(format!("{before} to {}: {:?} reads as {read:?}", self.active, self.model));
        }
        Ok(())
    }

    /// Returns whether the version was activated without the token.
    fn attempt(&mut self, next: usize) -> Result<bool, String> {
        (0..4).for_each(|_| self.write_some());
        let approval = if next < self.active { Approval::Rollback } else { Approval::None };
        let is_accepted = self.bank.activate(&next.to_string(), approval).is_ok();
        let has_token = !is_accepted && self.dice.below(2) == 0;
        if has_token {
            // This is refused too if the version would misread values.
            let _ = self.bank.activate(&next.to_string(), Approval::Token);
        }
        self.follow(has_token)?;
        while self.bank.step() {
            self.follow(has_token)?;
            self.write_some();
        }
        self.follow(has_token).map(|()| is_accepted && self.active == next)
    }
}

/// Returns the number of activations without a token, or the first value that has changed.
fn play(seed: u64) -> Result<usize, String> {
    let mut bytes = vec![0; 4096];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    let mut dice = Dice(bytes.into_iter());
    let (versions, meant) = chain(&mut dice);
    let runtime = versions.iter().fold(Runtime::without_engine(), |runtime, version| {
        runtime.with_native(version.number.to_string().as_bytes(), Arc::new(version.clone()))
    });
    let mut bank = Bank::on(runtime, Level::NINTH);
    bank.activate("0", Approval::None).unwrap();

    let mut operator =
        Operator { bank, dice, versions, meant, model: Default::default(), active: 0 };
    let mut accepted = 0;
    for _ in 0..ATTEMPTS {
        let next = operator.active.saturating_add_signed(operator.dice.pick(&[-1, 1, 1, 1, 2, 3]));
        let attempt = operator.attempt(next.min(VERSIONS - 1));
        accepted +=
            usize::from(attempt.map_err(|wrong| format!("{wrong}\n{:?}", operator.versions))?);
    }
    Ok(accepted)
}

#[test]
fn each_activation_in_a_random_chain_is_refused_or_asks_or_keeps_every_value() {
    let chains = std::env::var("QUORATE_CHAINS").map_or(CHAINS, |count| count.parse().unwrap());
    let played =
        (0..chains).map(|seed| play(seed).unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}")));
    let accepted: usize = played.sum();
    assert!(accepted as u64 > chains, "only {accepted} activations went without a token");
}

#[test]
fn random_chains_find_each_repair_that_is_taken_out() {
    for repair in [
        Repair::AuditedMigrations,
        Repair::WholeChains,
        Repair::ComparedJobs,
        Repair::UnprovenAsks,
        Repair::LossyRollbackAsks,
    ] {
        take_out(Some(repair));
        let found = (0..10 * CHAINS).find(|seed| play(*seed).is_err());
        take_out(None);
        let seed = found.unwrap_or_else(|| panic!("no chain needs {repair:?}"));
        assert!(play(seed).is_ok(), "seed {seed} fails with {repair:?} too");
        eprintln!("{repair:?}: seed {seed}");
    }
}
