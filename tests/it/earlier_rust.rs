//! Rust code that was written for release 0.1.0 compiles and works.

#![allow(deprecated)]

use std::process::Command;
use std::time::Duration;

use catalog::iceberg::metadata::{Primitive, Type};
use catalog::iceberg::sql::{create, recycled, select, types};
use catalog::iceberg::{apply, changes, keys, model, removal};
use quorate_guest::{Evaluation, Table, WriteStore};
use quorate_sql::{DataType, Property};
use quorate_tests::Ended;

#[test]
fn the_old_paths_of_the_catalog_lead_to_its_present_code() {
    let mut ids = types::FieldIds { last: 7 };
    assert_eq!(types::kind(&DataType::BigInt, &mut ids), Ok(Type::Primitive(Primitive::Long)));
    types::kind(&DataType::Array(Box::new(DataType::Int)), &mut ids).expect("Iceberg has lists");
    assert_eq!(ids.last, 8);
    let property = Property { key: "FILE_FORMAT".into(), value: "orc".into() };
    assert_eq!(create::renamed(&property), ("write.format.default".into(), "orc".into()));
    assert_eq!([create::COMMENT, create::LOCATION], ["comment", "location"]);
    let listed: Result<Evaluation<catalog::Command>, _> = recycled::evaluate(None);
    assert!(matches!(listed, Ok(Evaluation::Listing(_))));

    let _: Table<u64, model::Change> = keys::CHANGES;
    let _: fn(&mut dyn WriteStore, &model::Change) = changes::record;
    let _ = (changes::CHANGES_MAX, apply::conflict, removal::run, select::describe, types::field);
}

#[test]
fn one_library_has_server_and_command_line() {
    use quorate_cli as quorate;

    let _: fn() -> ! = quorate::cli::main;
    let _: Option<(quorate::cluster::Cluster, quorate::load::Plan, quorate::cli::Inventory)> = None;
    let timing = quorate::raft::Timing::from(quorate::raft::Profile::Fast);
    assert_eq!(timing.lease(), Duration::from_millis(150));
}

#[test]
fn an_old_program_passes_its_arguments_to_the_proof_as_they_are() {
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    // Prints the arguments instead of building and running the proof.
    sim.env("MAKEFLAGS", r"-- proof=printf\ %s,").args(["--seed", "it's $1"]);
    let printed = Ended::of(&mut sim).expect(0, &[]);
    assert_eq!(printed.lines().last(), Some("sim,--seed,it's $1,"));
}
