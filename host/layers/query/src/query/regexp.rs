//! Regular expressions for `REGEXP`.
//!
//! Syntax and automaton are those of `regex-automata`, the engine of the `regex` crate. This module
//! steps through the search itself, because the search must stop when the query's deadline passes
//! or the query is cancelled. The search time is linear in the text for every pattern.
//!
//! `.` matches line breaks. Back references, look-around and `\b` are refused. `(?-u:\b)` matches a
//! boundary between ASCII words.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use regex_automata::Input;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson;
use regex_automata::util::syntax;

use super::function::Case;
use super::guard::Guard;

/// The maximum length of a pattern in bytes. Longer patterns are refused.
const PATTERN_BYTES_MAX: usize = 4096;
/// The maximum nesting depth of groups, classes and quantifiers. Deeper patterns are refused.
const NESTING_MAX: u32 = 64;
/// The maximum size of the automaton in bytes. Patterns that need more, such as `(a{1000}){1000}`,
/// are refused.
const PROGRAM_BYTES_MAX: usize = 1 << 20;
/// The memory for cached states of the automaton. When it is full, the cache is cleared and the
/// search continues.
const STATES_BYTES_MAX: usize = 2 << 20;
/// The number of bytes of text between two checks of deadline and cancellation. The time per byte
/// can be proportional to the size of the automaton.
const CHECK_BYTES: usize = 1024;

/// A compiled pattern. Its memory is charged to the query until it is dropped.
pub(super) struct Pattern {
    automaton: DFA,
    states: Mutex<Cache>,
    guard: Arc<Guard>,
    charged: usize,
}

fn refused(why: &str) -> Failure {
    Failure::of(errors::INVALID_REGEXP, format!("regular expression: {why}"))
}

impl Pattern {
    /// Compiles `pattern`.
    ///
    /// # Errors
    /// Returns 1139 if the pattern is malformed or too large, and 1041 or 1037 if the query or the
    /// frontend has not enough memory left.
    pub(super) fn new(pattern: &str, case: Case, guard: &Arc<Guard>) -> Result<Self, Failure> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(refused(&format!("longer than {PATTERN_BYTES_MAX} bytes")));
        }
        let syntax = syntax::Config::new()
            .case_insensitive(case == Case::Ignored)
            .dot_matches_new_line(true)
            .nest_limit(NESTING_MAX);
        let program = thompson::Config::new().nfa_size_limit(Some(PROGRAM_BYTES_MAX));
        let automaton = DFA::builder()
            .configure(DFA::config().cache_capacity(STATES_BYTES_MAX))
            .syntax(syntax)
            .thompson(program)
            .build(pattern)
            .map_err(|error| refused(&reason(&error)))?;
        let charged = automaton.get_nfa().memory_usage() + STATES_BYTES_MAX;
        guard.charge(charged)?;
        let states = Mutex::new(automaton.create_cache());
        Ok(Self { automaton, states, guard: guard.clone(), charged })
    }

    /// Returns whether the pattern matches in `text`.
    ///
    /// # Errors
    /// Returns 3024 after the query's deadline, 1317 if the query was cancelled, and 1041 or 1037
    /// if it uses too much memory.
    pub(super) fn is_match(&self, text: &str) -> Result<bool, Failure> {
        let states = &mut *self.states.lock();
        let start = self.automaton.start_state_forward(states, &Input::new(text));
        let mut state = start.map_err(|error| refused(&error.to_string()))?;
        for piece in text.as_bytes().chunks(CHECK_BYTES) {
            self.guard.check()?;
            for byte in piece {
                let next = self.automaton.next_state(states, state, *byte);
                state = next.map_err(|error| refused(&error.to_string()))?;
                if state.is_match() || state.is_dead() {
                    return Ok(state.is_match());
                }
            }
        }
        let end = self.automaton.next_eoi_state(states, state);
        Ok(end.map_err(|error| refused(&error.to_string()))?.is_match())
    }
}

impl Drop for Pattern {
    fn drop(&mut self) {
        self.guard.release(self.charged);
    }
}

/// Returns the innermost cause, which describes the mistake in the pattern.
fn reason(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::time::{Duration, Instant};

    use super::*;
    use crate::query::Limits;
    use crate::types::Cancel;

    fn compiled(pattern: &str) -> Result<Pattern, Failure> {
        let guard = Arc::new(Guard::new(&Limits::default(), &Cancel::default()));
        Pattern::new(pattern, Case::Ignored, &guard)
    }

    #[test]
    fn patterns_match_what_mysql_says() {
        for (pattern, text, expected) in [
            ("^ab*c$", "abbbc", true),
            ("^ab*c$", "xabc", false),
            ("b", "ABC", true),
            ("\u{e9}", "\u{c9}", true),
            ("^(a|bc)+$", "abcbca", true),
            ("^(a|bc)+$", "abcb", false),
            ("^[a-f0-9]{2,3}$", "0Ff", true),
            ("^[a-f0-9]{2,3}$", "0fff", false),
            ("^[^0-9]+$", "ab1", false),
            ("^[]x]+$", "]x", true),
            ("[[:digit:]]", "a7", true),
            (r"^\d+\.\w\s?$", "12.x", true),
            ("^a.c$", "a\u{e9}c", true),
            ("^a.c$", "a\nc", true),
            (r"(?-u:\b)cat(?-u:\b)", "a cat.", true),
            (r"(?-u:\b)cat(?-u:\b)", "concat", false),
            ("", "", true),
            ("", "x", true),
            ("a{0}", "", true),
            ("^(|x)$", "x", true),
            ("a|b|c$", "xxc", true),
        ] {
            let found = compiled(pattern).unwrap().is_match(text);
            assert_eq!(found, Ok(expected), "{pattern} {text}");
        }
    }

    #[test]
    fn malformed_and_oversized_patterns_are_refused() {
        for pattern in [
            "(",
            ")",
            "[a",
            "*",
            "a{2",
            "a{x}",
            "[z-a]",
            r"\",
            r"(a)\1",
            r"\b",
            "(?=a)",
            "((a{1000}){1000})",
            &"(".repeat(4000),
            &format!("{}a{}", "(".repeat(2000), ")".repeat(2000)),
            &format!("a{}", "{1}".repeat(1000)),
            &format!("a{}", "?".repeat(4000)),
            &"a".repeat(PATTERN_BYTES_MAX + 1),
        ] {
            assert_eq!(
                compiled(pattern).err().map(|failure| failure.code),
                Some(1139),
                "{pattern}"
            );
        }
    }

    #[test]
    fn a_hostile_pattern_takes_time_in_proportion_to_the_text() {
        let pattern = compiled("^(a*)*(a*)*(a*)*b$").unwrap();
        assert_eq!(pattern.is_match(&"a".repeat(1 << 20)), Ok(false));
    }

    #[test]
    fn a_search_ends_when_the_query_does() {
        let cancel = Cancel::default();
        let guard = Arc::new(Guard::new(&Limits::default(), &cancel));
        let pattern = Pattern::new("(a?){500}(a?){500}b", Case::Ignored, &guard).unwrap();
        cancel.cancel();
        assert_eq!(pattern.is_match("a").unwrap_err().code, 1317);
        let deadline = Instant::now() + Duration::from_millis(100);
        let limits = Limits { deadline, ..Limits::default() };
        let guard = Arc::new(Guard::new(&limits, &Cancel::default()));
        let pattern = Pattern::new("[ab]*a[ab]{200}c", Case::Ignored, &guard).unwrap();
        // In a random text, almost every letter leads to a new state, which takes microseconds to
        // build.
        let mut number = 1_u32;
        let letters = std::iter::repeat_with(|| {
            number = number.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            if number >> 31 == 0 { 'a' } else { 'b' }
        });
        let text: String = letters.take(16 << 20).collect();
        assert_eq!(pattern.is_match(&text).unwrap_err().code, 3024);
        assert!(deadline.elapsed() < Duration::from_secs(5));
    }

    #[test]
    fn the_memory_of_a_pattern_is_charged_while_it_lives() {
        let limits = Limits { memory_bytes: 2 * STATES_BYTES_MAX - 1, ..Limits::default() };
        let guard = Arc::new(Guard::new(&limits, &Cancel::default()));
        let first = Pattern::new("a", Case::Ignored, &guard).unwrap();
        assert_eq!(Pattern::new("b", Case::Ignored, &guard).err().unwrap().code, 1041);
        drop(first);
        assert!(Pattern::new("b", Case::Ignored, &guard).is_ok());
    }
}
