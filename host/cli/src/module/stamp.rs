//! Gives a build a version of its own, without a change of its sources.
//!
//! A version names one content. The SDK has a mark in its data, and adds what stands behind the
//! mark to the version. Here the beginning of the file's digest is written there.

use anyhow::bail;
use quorate::types::ModuleDigest;

/// The mark. The SDKs of modules and of rules have the same text.
const MARK: &[u8] = b"quorate-build:????????????";
/// The number of question marks in [`MARK`].
const DIGITS: usize = 12;

/// Returns the component with a version that ends with `+dev.` and digits of its digest.
pub(super) fn stamped(mut component: Vec<u8>) -> anyhow::Result<Vec<u8>> {
    let digest = ModuleDigest::of(&component).to_string();
    let places = component.windows(MARK.len()).enumerate().filter(|(_, bytes)| *bytes == MARK);
    let ends: Vec<_> = places.map(|(at, _)| at + MARK.len()).collect();
    if ends.is_empty() {
        bail!(
            "the SDK of this crate cannot give each build a version of its own; run `quorate \
             module update-sdk`"
        );
    }
    for end in ends {
        component[end - DIGITS..end].copy_from_slice(&digest.as_bytes()[..DIGITS]);
    }
    Ok(component)
}

/// Returns whether a version is that of a [stamped] component.
pub(super) fn is_stamped(version: &str) -> bool {
    let Some((_, build)) = version.split_once('+') else { return false };
    let mut parts = build.rsplit('.');
    let is_digest =
        |part: &str| part.len() == DIGITS && part.bytes().all(|it| it.is_ascii_hexdigit());
    parts.next().is_some_and(is_digest) && parts.next() == Some("dev")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_stamp_follows_from_the_content() {
        let stamp = |code: &[u8]| stamped([MARK, code].concat()).unwrap()[..MARK.len()].to_vec();
        assert_eq!(stamp(b"a"), stamp(b"a"));
        assert_ne!(stamp(b"a"), stamp(b"b"));
        assert!(stamped(b"a".to_vec()).unwrap_err().to_string().contains("update-sdk"));
    }

    #[test]
    fn versions_that_authors_have_chosen_are_not_taken_for_stamped_ones() {
        assert!(is_stamped("0.1.0+dev.0123456789ab") && is_stamped("1.0.0+a.dev.0123456789ab"));
        for own in ["0.1.0", "0.2.2+dev", "1.0.0+dev.7", "1.0.0-a.dev.0123456789ab"] {
            assert!(!is_stamped(own), "{own}");
        }
    }
}
