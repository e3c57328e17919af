//! Regular expressions. The search carries the set of all offsets at which a match can be through
//! the pattern. So it never backtracks, needs no automaton, and pays for its work in steps.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind, Look, Repetition};

use super::value::Text;
use super::{Error, ITEM_STEPS, Result, Steps};

/// The depth of groups, classes and repetitions.
const DEPTH_MAX: u32 = 24;
/// The steps for parsing one byte of a pattern.
const PARSING_STEPS: usize = 20;

/// A regular expression, which is parsed at its first use.
pub(super) struct Pattern {
    text: Text,
    parsed: OnceLock<Hir>,
}

impl Pattern {
    pub fn new(text: Text) -> Self {
        Self { text, parsed: OnceLock::new() }
    }

    pub fn parsed(&self, steps: &mut Steps) -> Result<&Hir> {
        if let Some(parsed) = self.parsed.get() {
            return Ok(parsed);
        }
        steps.take(PARSING_STEPS * self.text.len())?;
        let mut parser =
            ParserBuilder::new().unicode(false).utf8(false).nest_limit(DEPTH_MAX).build();
        let wrong = |why: &dyn std::fmt::Display| Error::new(format!("wrong pattern: {why}"));
        let parsed = parser.parse(&self.text).map_err(|error| match error {
            regex_syntax::Error::Parse(error) => wrong(error.kind()),
            _ => wrong(&"a class can name only characters of ASCII"),
        })?;
        if parsed.properties().look_set().iter().any(|look| holds(look, b"", 0).is_none()) {
            return Err(wrong(&r"the only assertions are ^, $, \A, \z, \b and \B"));
        }
        Ok(self.parsed.get_or_init(|| parsed))
    }

    /// Returns whether a part of the text matches.
    pub fn is_in(&self, text: &str, steps: &mut Steps) -> Result<bool> {
        steps.take(text.len())?;
        let starts: Vec<_> = (0..=text.len()).filter(|at| text.is_char_boundary(*at)).collect();
        Ok(!ends(self.parsed(steps)?, text, &starts, steps)?.is_empty())
    }
}

/// Returns the ends of the matches that begin at one of `starts`, each once.
fn ends(pattern: &Hir, text: &str, starts: &[usize], steps: &mut Steps) -> Result<Vec<usize>> {
    steps.take(2 + starts.len() / 2)?;
    let (each, bytes) = (starts.iter().copied(), text.as_bytes());
    Ok(match pattern.kind() {
        _ if starts.is_empty() => Vec::new(),
        HirKind::Empty => starts.to_vec(),
        HirKind::Literal(literal) => {
            steps.take(starts.len().saturating_mul(literal.0.len() / super::STEP_BYTES))?;
            let found = each.filter(|at| bytes[*at..].starts_with(&literal.0));
            found.map(|at| at + literal.0.len()).collect()
        }
        HirKind::Class(class) => {
            let next = each.filter_map(|at| Some((at, text.get(at..)?.chars().next()?)));
            next.filter(|(_, c)| has(class, *c)).map(|(at, c)| at + c.len_utf8()).collect()
        }
        HirKind::Look(look) => each.filter(|at| holds(*look, bytes, *at) == Some(true)).collect(),
        HirKind::Capture(group) => ends(&group.sub, text, starts, steps)?,
        HirKind::Concat(parts) => {
            parts.iter().try_fold(starts.to_vec(), |at, part| ends(part, text, &at, steps))?
        }
        HirKind::Alternation(choices) => {
            let mut all = BTreeSet::new();
            for choice in choices {
                let found = ends(choice, text, starts, steps)?;
                steps.take(ITEM_STEPS * found.len())?;
                all.extend(found);
            }
            all.into_iter().collect()
        }
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            let (mut all, mut newest) = (BTreeSet::new(), starts.to_vec());
            for round in 0..=max.unwrap_or(u32::MAX) {
                if round >= *min {
                    steps.take(ITEM_STEPS * newest.len())?;
                    newest.retain(|at| all.insert(*at));
                }
                if newest.is_empty() || Some(round) == *max {
                    break;
                }
                newest = ends(sub, text, &newest, steps)?;
            }
            all.into_iter().collect()
        }
    })
}

/// Returns whether a class has a character. For a class of bytes, such as `.` or `[^a]`, the last
/// byte stands for all characters beyond ASCII.
fn has(class: &Class, c: char) -> bool {
    match class {
        Class::Bytes(class) => {
            let byte = if c.is_ascii() { c as u8 } else { u8::MAX };
            let first = class.ranges().partition_point(|range| range.end() < byte);
            class.ranges().get(first).is_some_and(|range| range.start() <= byte)
        }
        Class::Unicode(class) => {
            let first = class.ranges().partition_point(|range| range.end() < c);
            class.ranges().get(first).is_some_and(|range| range.start() <= c)
        }
    }
}

/// Returns whether an assertion holds at an offset, or `None` for an assertion that RE2 lacks.
fn holds(look: Look, text: &[u8], at: usize) -> Option<bool> {
    let (before, after) = (text[..at].last(), text.get(at));
    let is_word = |byte: Option<&u8>| byte.is_some_and(|byte| regex_syntax::is_word_byte(*byte));
    Some(match look {
        Look::Start => before.is_none(),
        Look::End => after.is_none(),
        Look::StartLF => matches!(before, None | Some(b'\n')),
        Look::EndLF => matches!(after, None | Some(b'\n')),
        Look::WordAscii => is_word(before) != is_word(after),
        Look::WordAsciiNegate => is_word(before) == is_word(after),
        _ => return None,
    })
}
