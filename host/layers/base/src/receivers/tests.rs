//! Reads files of receivers, and calls receivers on loopback.

#![allow(clippy::unwrap_used)]

mod files;
mod sending;
mod webhooks;

use super::*;

/// The wall clock of the tests: 2026-01-01 00:00:00 UTC.
const NOW_SECONDS: i64 = 1_767_225_600;
const NOW_US: i64 = NOW_SECONDS * 1_000_000;
/// Two secrets of Standard Webhooks: the bytes 0 to 23, and 24 to 47.
const OLD_SECRET: &str = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYX";
const NEW_SECRET: &str = "whsec_GBkaGxwdHh8gISIjJCUmJygpKissLS4v";

/// Returns the receiver with these lines.
fn receiver(lines: &str) -> Arc<Receiver> {
    Receivers::of_text(&format!("[a]\n{lines}")).unwrap().named("a").unwrap()
}

fn post(path: &str) -> Request {
    Request {
        method: "POST".to_owned(),
        path: path.to_owned(),
        headers: Vec::new(),
        body: b"{}".to_vec(),
        idempotency_key: "key-1".to_owned(),
    }
}

/// Returns the attempt that a transport would get.
fn attempt(receiver: &Receiver, request: Request) -> anyhow::Result<Attempt> {
    receiver.attempt(receiver.url.as_ref().unwrap(), request, NOW_US)
}
