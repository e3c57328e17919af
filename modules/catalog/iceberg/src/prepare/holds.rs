//! Collects the facts about a change that `apply` needs for its pins (*holds*), and that only the
//! evaluation can see. The module's router calls [`observe`] once a request has its command.
//!
//! - The new locations that are empty, and so have no files of other programs. A *survey* is the
//!   host's listing of a location.
//! - The wish of a table's creator for remote signing.
//! - The streaming writers, such as Flink jobs, that have written the snapshots.
//!
//! A *swap* is the part of a command that points one table or view at a new metadata file.

use std::collections::BTreeSet;

use quorate_guest::{ReadStore, Request, folders, turns};

use crate::format::metadata::{Origin, plain, streaming_writers};
use crate::prepare;
use crate::shared::sql::Scope;
use crate::state::command::{Action, Swap, Target};
use crate::state::delegation::Ways;
use crate::state::holds::{Observed, sharing};
use crate::state::keys::OBJECTS;
use crate::state::maintenance::settings::is_registered;

/// The number of folders that the host lists for one change. Further ones count as not empty.
const SURVEYS_MAX: usize = 32;

fn swaps(action: &Action) -> &[Swap] {
    match action {
        Action::Commit(swap) | Action::Stage { swap, .. } => std::slice::from_ref(&**swap),
        Action::Transaction { swaps, .. } => swaps,
        _ => &[],
    }
}

/// Returns the folders that a change gives to tables, and that may have files of other programs.
pub(super) fn new_folders<'a>(store: &dyn ReadStore, action: &'a Action) -> BTreeSet<&'a String> {
    let swaps = swaps(action);
    let mut new = BTreeSet::new();
    for (swap, effects) in swaps.iter().filter_map(|it| Some((it, it.summary.effects.as_ref()?))) {
        let old = match swap.target {
            Target::New { .. } => None,
            Target::Existing { id, .. } | Target::Replaced { id, .. } => OBJECTS.get(store, &id),
        };

        // A location that the catalog has assigned has a random name, and so needs no survey.
        let is_chosen = effects.origin != Origin::Assigned
            && old.as_ref().is_none_or(|old| old.location != swap.location);
        let paths = effects.paths.iter().filter(|path| path.is_new).map(|path| &path.url);
        let urls = paths.chain(is_chosen.then_some(&swap.location));
        let id = old.map(|old| old.id);
        // A folder needs no survey either if the state already tells whether others have files
        // there.
        new.extend(
            urls.filter(|url| sharing::known(store, id, &swap.uuid, effects, url).is_none()),
        );
    }
    new
}

/// Returns the facts about a change, or the locations that the host must read first.
pub fn observe(
    scope @ Scope { store, documents, .. }: &Scope<'_>,
    request: Request<'_>,
    action: &Action,
) -> Result<Observed, Vec<String>> {
    let swaps = swaps(action);
    let new = new_folders(*store, action);
    let mut seen = Observed::default();
    let mut unread = Vec::new();
    for url in new.into_iter().take(SURVEYS_MAX) {
        match folders::is_empty(documents, url) {
            None => unread.push(folders::survey(*store, url)),
            Some(true) => seen.empty.push(url.clone()),
            Some(false) => {}
        }
    }
    if !unread.is_empty() {
        return Err(unread);
    }

    if let Request::Http(request) = request
        && swaps.iter().any(|swap| !matches!(swap.target, Target::Existing { .. }))
    {
        seen.asked = Some(Ways::asked(request)).filter(|ways| ways.signatures);
    }

    // A streaming writer names itself in the summaries of its snapshots.
    if let [swap] = swaps
        && is_registered(&swap.summary)
    {
        // The registered file is the first one that the request has read, also if it is copied.
        let file = documents.first().and_then(|it| prepare::Scope::of(scope).bytes_of(it));
        let json = file.as_ref().and_then(|file| plain(file, prepare::DOCUMENT_BYTES_MAX).ok());
        seen.writers = json.map_or(Vec::new(), |json| streaming_writers(&json));
    } else if let Request::Http(request) = request
        && swaps.iter().any(|swap| !swap.summary.added.is_empty())
    {
        // A rebase may have put the appends of waiting requests into this command.
        let waiting = if action.further().is_empty() { Vec::new() } else { turns::waiting(*store) };
        let requests = [request].into_iter().chain(&waiting);
        seen.writers = requests.flat_map(|one| streaming_writers(&one.body)).collect();
    }
    Ok(seen)
}
