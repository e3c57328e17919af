//! Finds the facts about a change that only its evaluation can see.

use std::collections::BTreeSet;

use quorate_guest::{Request, folders, turns};

use super::{Observed, sharing};
use crate::iceberg::command::{Action, Target};
use crate::iceberg::keys::OBJECTS;
use crate::iceberg::metadata::{Origin, streaming_writers};
use crate::shared::sql::Scope;

/// The number of folders that one change has listed. Further ones count as not empty.
const SURVEYS_MAX: usize = 32;

/// Returns the facts about a change, or the locations that the host must read first.
pub fn observe(
    Scope { store, documents, .. }: &Scope<'_>,
    request: Request<'_>,
    action: &Action,
) -> Result<Observed, Vec<String>> {
    let swaps = match action {
        Action::Commit(swap) | Action::Stage { swap, .. } => std::slice::from_ref(&**swap),
        Action::Transaction { swaps, .. } => swaps,
        _ => &[],
    };
    let mut new = BTreeSet::new();
    for (swap, effects) in swaps.iter().filter_map(|it| Some((it, it.summary.effects.as_ref()?))) {
        let old = match swap.target {
            Target::New { .. } => None,
            Target::Existing { id, .. } | Target::Replaced { id, .. } => OBJECTS.get(*store, &id),
        };
        let is_chosen = effects.origin != Origin::Assigned
            && old.as_ref().is_none_or(|old| old.location != swap.location);
        let paths = effects.paths.iter().filter(|path| path.is_new).map(|path| &path.url);
        let (urls, id) = (paths.chain(is_chosen.then_some(&swap.location)), old.map(|old| old.id));
        new.extend(
            urls.filter(|url| sharing::known(*store, id, &swap.uuid, effects, url).is_none()),
        );
    }
    let (mut seen, mut unread) = (Observed::default(), Vec::new());
    for url in new.into_iter().take(SURVEYS_MAX) {
        match folders::is_empty(documents, url) {
            None => unread.push(folders::survey(*store, url)),
            Some(is_empty) => seen.empty.extend(is_empty.then(|| url.clone())),
        }
    }
    if !unread.is_empty() {
        return Err(unread);
    }
    if let Request::Http(request) = request
        && swaps.iter().any(|swap| !swap.summary.added.is_empty())
    {
        let waiting = if action.further().is_empty() { Vec::new() } else { turns::waiting(*store) };
        let requests = [request].into_iter().chain(&waiting);
        seen.writers = requests.flat_map(|one| streaming_writers(&one.body)).collect();
    }
    Ok(seen)
}
