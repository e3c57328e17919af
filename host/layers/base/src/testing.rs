//! Parts that the tests of several layers share. Only builds for tests have them.

#![allow(missing_docs, clippy::unwrap_used)]

use crate::config::{Setting, Settings};

pub mod service;
pub mod tls;

/// Returns the settings of a test, by key and value.
pub fn settings(pairs: &[(&str, &str)]) -> Settings {
    let setting = |value: &str| Setting { value: value.into(), source_name: "test".into() };
    pairs.iter().map(|(key, value)| ((*key).to_owned(), setting(value))).collect()
}
