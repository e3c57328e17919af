//! Tells [`evaluate`](crate::Machine::evaluate) whether a folder is empty. A module that calls
//! [`survey`] needs release 0.3.0 and level 6; other modules do not import it.

use crate::machine::Document;
use crate::store::ReadStore;

/// The beginning of the location of a survey, as the interface defines it.
pub(crate) const SURVEY: &str = quorate_wire::contract::prefix::SURVEY;

/// Returns a location for [`Evaluation::Read`](crate::Evaluation::Read). The host then lists the
/// folder at `url`, and [`is_empty`] has the result in the next call. The request never fails
/// because of it. Traps outside of `evaluate`, and if `url` exceeds 4 KiB.
pub fn survey(store: &dyn ReadStore, url: &str) -> String {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        crate::glue::bindings::quorate::folders::folders::survey(url)
    }
    #[cfg(not(target_family = "wasm"))]
    {
        // Panics outside of `evaluate`.
        store.native_round();
        format!("{SURVEY}{url}")
    }
}

/// Returns the result of a [`survey`], or `None` if the request has not read it.
///
/// It is true only if a new listing has shown no file and no link at any depth. A folder that does
/// not exist is empty. It is false if the listing has failed or was late, and for a folder that is
/// not in a claimed one.
pub fn is_empty(documents: &[Document], url: &str) -> Option<bool> {
    let is_survey = |document: &&Document| document.location.strip_prefix(SURVEY) == Some(url);
    documents.iter().rfind(is_survey).map(|document| document.content.is_some())
}
