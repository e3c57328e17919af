//! The system variables of one session.
//!
//! Each request over HTTP or gRPC opens a session, and most of them set a variable, such as
//! `module`. A copy of all variables would cost such a request more than its command does. So a
//! session keeps its few changes beside the global values, until a statement needs one map.

use std::sync::Arc;

use quorate_wire::Value;

use super::{Values, as_text, as_unsigned};

/// The values that a session began with, and its changes since.
pub(in crate::session) struct SessionValues {
    base: Values,
    /// Has each name once. The names are constants of the host, so the list stays short.
    changed: Vec<(&'static str, Value)>,
}

impl SessionValues {
    pub fn new(base: Values) -> Self {
        Self { base, changed: Vec::new() }
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        let changed = self.changed.iter().find(|(changed_name, _)| *changed_name == name);
        changed.map(|(_, value)| value).or_else(|| self.base.get(name))
    }

    /// Returns a value as an unsigned number, or 0 if it is none.
    pub fn unsigned(&self, name: &str) -> u64 {
        as_unsigned(self.get(name))
    }

    /// Returns a value if it is text, or else an empty string.
    pub fn text(&self, name: &str) -> &str {
        as_text(self.get(name))
    }

    pub fn set(&mut self, name: &'static str, value: Value) {
        if self.get(name) != Some(&value) {
            self.changed.retain(|(changed_name, _)| *changed_name != name);
            self.changed.push((name, value));
        }
    }

    /// Returns all values in one map. The first call after a change copies the global values.
    pub fn all(&mut self) -> Values {
        for (name, value) in self.changed.drain(..) {
            Arc::make_mut(&mut self.base).insert(name.to_owned(), value);
        }
        Arc::clone(&self.base)
    }

    /// Returns whether the session still shares this map.
    #[cfg(test)]
    pub fn shares(&self, values: &Values) -> bool {
        Arc::ptr_eq(&self.base, values)
    }
}
