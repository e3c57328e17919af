//! Carries further facts about a change from its evaluation to `apply`.
//!
//! [`Summary`] and all types that hold one are public and cannot get a field. The facts must stay
//! with their summary through rehearsals, the log, and the stored drafts of restores. So they take
//! the field `sort`, which is free in each summary with effects. Only this file knows that.
//!
//! The field is a row of sections, so a reader decodes only its own. A section has a mark, the
//! length of its content, a colon, and a character for each packed byte.

use quorate_guest::Codec;

use super::Summary;

/// Facts that travel with a summary. Each type limits its own size.
pub trait Carried: Codec {
    /// The ASCII letter of the section. Never change or reuse a mark.
    const MARK: char;
}

impl Summary {
    /// Returns false for the summaries of release 0.2.3 and earlier, which carry nothing.
    pub(crate) fn has_carrier(&self) -> bool {
        self.sort.is_some() && self.effects.is_some()
    }

    /// Tells a summary without sections from one of an earlier release.
    pub(crate) fn add_carrier(&mut self) {
        self.sort.get_or_insert_default();
    }

    /// Returns whether the summary has facts of this type.
    pub(crate) fn carries<T: Carried>(&self) -> bool {
        self.sections().any(|(head, _)| head.starts_with(T::MARK))
    }

    /// Returns the facts of this type.
    pub(crate) fn carried<T: Carried>(&self) -> Option<T> {
        let (_, content) = self.sections().find(|(head, _)| head.starts_with(T::MARK))?;
        T::unpack(&content.chars().map(|one| one as u8).collect::<Vec<_>>()).ok()
    }

    /// Adds facts, in the place of any of the same type.
    pub(crate) fn carry<T: Carried>(&mut self, facts: &T) {
        let content: String = facts.pack().into_iter().map(char::from).collect();
        let mut text = format!("{}{}:{content}", T::MARK, content.len());
        let others = self.sections().filter(|(head, _)| !head.starts_with(T::MARK));
        text.extend(others.flat_map(|(head, content)| [head, ":", content]));
        self.sort = Some(text);
        self.fit_snapshots();
    }

    /// Returns the mark with the length, and the content, of each section.
    fn sections(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut rest = self.sort.as_deref().filter(|_| self.has_carrier()).unwrap_or_default();
        std::iter::from_fn(move || {
            let (head, tail) = rest.split_once(':')?;
            let (content, tail) = tail.split_at_checked(head.get(1..)?.parse().ok()?)?;
            rest = tail;
            Some((head, content))
        })
    }
}
