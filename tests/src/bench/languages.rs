//! The bank in TypeScript beside its twin in Rust: the size of each, and the fuel of a transfer.

use std::path::Path;

use anyhow::{Result, ensure};
use quorate::types::Outcome;
use quorate::wasm::Codegen;
use serde_json::json;

use crate::applier::Applier;
use crate::modules;
use crate::typescript::TypeScriptProject;

/// The number of transfers in one log entry. The first ones meet a new instance.
const TRANSFERS: usize = 8;

/// Builds the bank in TypeScript. Returns name and component of each language, Rust first.
pub(super) fn components(dir: &Path) -> [(&'static str, String); 2] {
    let project = TypeScriptProject::of_sources(&dir.join("project"), "bank");
    [("Rust", modules::BANK.to_owned()), ("TypeScript", project.component("1.0.0"))]
}

/// Returns a line with the size of a component and the fuel of its dearest transfer, and that fuel.
pub(super) fn cost(language: &str, component: &str) -> Result<(String, u64)> {
    let mut bank = Applier::new(component, Codegen::Native);
    bank.apply(&[bank.command("open", &json!({"first": 0, "count": 100, "cents": 1_000_000_000}))]);
    let transfer = bank.command("transfer", &json!({"from": 17, "to": 71, "cents": 1}));
    let applied = bank.apply(&vec![transfer; TRANSFERS]);
    ensure!(applied.iter().all(|it| matches!(it.outcome, Outcome::Applied(_))), "{applied:?}");

    let fuel = applied.iter().map(|it| it.fuel).max().unwrap_or_default();
    let bytes = std::fs::metadata(component)?.len();
    Ok((
        format!("{language}: a module of {bytes} bytes, {fuel} units of fuel for a transfer"),
        fuel,
    ))
}
