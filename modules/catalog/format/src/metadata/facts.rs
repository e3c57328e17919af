//! The further facts about a change that travel with its summary from the evaluation to `apply`.
//!
//! Logs and the drafts of restores have them in the place of the sort order, which is free in each
//! summary with effects. That text is a row of sections, the last added fact first. A section has a
//! mark, the length of its content, a colon, and a character for each packed byte.

use quorate_guest::{Codec, DecodeError};

use super::Summary;
use super::accepted::Accepted;
use super::checked::Checked;
use super::evidence::Evidence;
use super::long_values::LongValues;
use super::proven::Proven;
use super::retained_snapshots::RetainedSnapshots as Stayed;
use super::structure::Structure;
use super::summary_extension::SummaryExtension as Annex;
use crate::rows::Findings;

/// A type of facts. Each type limits its own size.
pub trait Carried: Clone + Into<Fact> {
    /// Returns the content of a fact of this type.
    fn of(fact: &Fact) -> Option<&Self>;
}

/// Defines [`Fact`] from the types and the marks of their sections.
macro_rules! facts {
    ($($mark:literal = $name:ident,)*) => {
        /// A fact of any type.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Fact {
            $($name($name),)*
        }

        impl Fact {
            fn mark(&self) -> u8 {
                match self { $(Self::$name(_) => $mark,)* }
            }

            fn pack(&self) -> Vec<u8> {
                match self { $(Self::$name(fact) => fact.pack(),)* }
            }

            fn unpack(mark: u8, bytes: &[u8]) -> Result<Self, DecodeError> {
                match mark {
                    $($mark => $name::unpack(bytes).map(Self::$name),)*
                    unknown => Err(DecodeError::Unknown(unknown)),
                }
            }
        }

        $(impl From<$name> for Fact {
            fn from(fact: $name) -> Self {
                Self::$name(fact)
            }
        }

        impl Carried for $name {
            fn of(fact: &Fact) -> Option<&Self> {
                if let Fact::$name(fact) = fact { Some(fact) } else { None }
            }
        })*
    };
}

// Never change or reuse a mark.
facts! {
    b'a' = Annex,
    b'c' = Checked,
    b'e' = Evidence,
    b'h' = Stayed,
    b'j' = Accepted,
    b'p' = Proven,
    b'r' = Findings,
    b's' = Structure,
    b'v' = LongValues,
}

/// Returns the text of some facts.
pub(super) fn encode(facts: &[Fact]) -> String {
    let section = |fact: &Fact| {
        let content: String = fact.pack().into_iter().map(char::from).collect();
        format!("{}{}:{content}", char::from(fact.mark()), content.len())
    };
    facts.iter().map(section).collect()
}

/// Returns the facts in a text.
pub(super) fn decode(mut text: &str) -> Result<Vec<Fact>, DecodeError> {
    let mut facts = Vec::new();
    while let Some(mark) = text.bytes().next() {
        let (bytes, rest) = section(text).ok_or(DecodeError::Unknown(mark))?;
        facts.push(Fact::unpack(mark, &bytes)?);
        text = rest;
    }
    Ok(facts)
}

/// Returns the bytes of the first section, and the text after it.
fn section(text: &str) -> Option<(Vec<u8>, &str)> {
    let (length, tail) = text.get(1..)?.split_once(':')?;
    let (content, rest) = tail.split_at_checked(length.parse().ok()?)?;
    Some((content.chars().map(|one| u8::try_from(one).ok()).collect::<Option<_>>()?, rest))
}

impl Summary {
    /// Returns false for the summaries of release 0.2.3 and earlier, which have no facts.
    pub fn has_facts(&self) -> bool {
        self.facts.is_some() && self.effects.is_some()
    }

    fn find<T: Carried>(&self) -> Option<&T> {
        self.facts.as_ref().filter(|_| self.has_facts())?.iter().find_map(T::of)
    }

    /// Returns whether the summary has a fact of this type.
    pub fn carries<T: Carried>(&self) -> bool {
        self.find::<T>().is_some()
    }

    /// Returns the fact of this type.
    pub fn carried<T: Carried>(&self) -> Option<T> {
        self.find().cloned()
    }

    /// Adds a fact, in the place of any of the same type.
    pub fn carry<T: Carried>(&mut self, fact: &T) {
        let facts = self.facts.get_or_insert_default();
        facts.retain(|other| T::of(other).is_none());
        facts.insert(0, fact.clone().into());
        self.fit_snapshots();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_have_the_sections_of_the_release_that_brought_them() {
        let facts = [Stayed { ids: vec![64] }.into(), Checked::without(&[]).into()];
        let text = "h4:\u{1}\u{80}\u{1}c2:\u{1}\0";
        assert_eq!((encode(&facts), decode(text)), (text.to_owned(), Ok(facts.to_vec())));
    }

    #[test]
    fn a_text_that_cannot_be_decoded_is_an_error() {
        for text in
            ["x2:\u{1}\0", "c9:\u{1}\0", "c1:\u{1}", "c", "c2:\u{1}\0rest", "c3:\u{1}\u{100}"]
        {
            assert!(decode(text).is_err(), "{text:?}");
        }
    }
}
