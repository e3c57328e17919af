//! Random statements on versions with [random types](super::random_types), with writes between
//! them: each row reads as it was written.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use quorate_wire::layout::{Layout, Node, Nodes, TableLayout};
use quorate_wire::{Api, Codec, Description, Failure, Finding, HttpAnswer, Reply, Value};

use super::bank::{Approval, Bank, NAME};
use super::random_types::{Dice, Type};
use crate::types::Level;
use crate::wasm::{
    ClientSession, Document, EntryContext, Evaluation, Native, NativeStore, Page, Request, Runtime,
};

const VERSIONS: usize = 8;
const STEPS: usize = 30;

/// A service with one hidden table. Its migration rewrites nothing.
#[derive(Debug, Clone)]
struct Version {
    number: usize,
    schema: u32,
    tag: u8,
    key_bytes: usize,
    row: Type,
}

impl Version {
    fn edited(mut self, number: usize, dice: &mut Dice) -> Self {
        match dice.below(16) {
            1 => self.tag += 1,
            2 => self.key_bytes = dice.pick(&[2, 4, 8]),
            3..=5 => self.schema = 3 - self.schema,
            6 | 7 => self.row.edit(dice),
            _ => {}
        }
        self.row.edit(dice);
        Self { number, ..self }
    }

    fn key(&self, id: u8) -> Vec<u8> {
        [vec![self.tag], vec![0; self.key_bytes - 1], vec![id]].concat()
    }
}

impl Native for Version {
    fn describe(&self) -> Description {
        let mut description = Description::new(NAME, &format!("1.0.{}", self.number), self.schema);
        description.migrates_from = vec![3 - self.schema];
        description
    }

    fn api(&self) -> Option<Api> {
        let mut nodes = Nodes::default();
        let id = nodes.add(Node::Key(format!("u{}", 8 * self.key_bytes)));
        let tables = vec![TableLayout {
            name: "rows".to_owned(),
            first_name: "rows".to_owned(),
            tag: self.tag,
            key: nodes.add(Node::sequence([("", id)])),
            row: self.row.stored_as(&mut nodes),
            indexes: Vec::new(),
        }];
        let mut api = Api::default();
        api.layout =
            Some(Layout { nodes: nodes.all, tables, migrates_by_hand: true, ..Layout::default() });
        Some(api)
    }

    fn evaluate(
        &self,
        store: &mut NativeStore<'_>,
        _: &EntryContext,
        _: &ClientSession,
        request: &Request,
        _: &[Document],
    ) -> Result<Evaluation, Failure> {
        let Request::Bytes(id) = request else { unreachable!("the test sends an id") };
        let row = store.get(&self.key(id[0])).map(|row| vec![Value::Bytes(row.into())]);
        Ok(Evaluation::Reply(Reply::rows(Vec::new(), Vec::from_iter(row))))
    }

    fn http_failure(&self, _: &Failure) -> HttpAnswer {
        unreachable!("the test sends no HTTP request")
    }

    fn apply(
        &self,
        store: &mut NativeStore<'_>,
        _: &EntryContext,
        command: &[u8],
    ) -> Result<Reply, Failure> {
        let (id, row) = <(u8, Vec<u8>)>::unpack(command).unwrap();
        store.put(&self.key(id), &row);
        Ok(Reply::done())
    }

    fn migrate(
        &self,
        _: &mut NativeStore<'_>,
        _: u32,
        _: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        Ok(None)
    }

    fn check(&self, _: &mut NativeStore<'_>, _: Option<&[u8]>) -> Result<Page<Finding>, Failure> {
        Ok(Page::default())
    }
}

fn versions(dice: &mut Dice) -> Vec<Version> {
    let row = Type::random_struct(dice, 2);
    let mut all = vec![Version { number: 0, schema: 1, tag: 1, key_bytes: 4, row }];
    for number in 1..VERSIONS {
        all.push(dice.pick(&all).edited(number, dice));
    }
    all
}

fn play(dice: &mut Dice) {
    let versions = versions(dice);
    let runtime = versions.iter().fold(Runtime::without_engine(), |runtime, version| {
        runtime.with_native(version.number.to_string().as_bytes(), Arc::new(version.clone()))
    });
    let mut bank = Bank::on(runtime, dice.pick(&[Level::EIGHTH, Level::NINTH]));
    let mut written = BTreeMap::new();
    for _ in 0..STEPS {
        let next = dice.below(VERSIONS).to_string();
        let approval = dice.pick(&[Approval::None, Approval::Token, Approval::Rollback]);
        match dice.below(24) {
            1 => _ = bank.schedule(&next, approval),
            2 | 3 => bank.run_scheduled(),
            4 => bank.cancel(),
            5 => bank.deactivate(),
            6 => bank.retire(),
            7 if bank.purge() => written.clear(),
            8 => bank = bank.restart(),
            _ => _ = bank.activate(&next, approval),
        }
        let Some(active) = bank.active() else { continue };
        let Version { row: own, .. } = &versions[active.parse::<usize>().unwrap()];
        for (id, value) in &written {
            let found = bank.rows(&Request::Bytes(vec![*id])).concat();
            let [Value::Bytes(row)] = &found[..] else { panic!("row {id} is gone") };
            let read = own.unpack(row);
            assert!(
                read.as_ref().is_ok_and(|it| it.reads_as(value)),
                "{value:?} reads as {read:?}"
            );
        }
        let id = dice.pick(&[0u8, 1, 2, 3, 4, 5]);
        let row = own.random_bytes(dice);
        written.insert(id, own.unpack(&row).unwrap());
        bank.run((id, row).pack().into()).unwrap();
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_row_of_a_random_type_reads_as_it_was_written(
        choices in prop::collection::vec(any::<u8>(), 500),
    ) {
        play(&mut Dice(choices.into_iter()));
    }
}
