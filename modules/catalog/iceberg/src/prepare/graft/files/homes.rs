//! Tells whose folder has a file of a table that is merged.

use crate::format::branches::{self, name_digest};
use crate::format::folders::{self, is_in};
use crate::prepare::Scope;
use crate::prepare::foreign::folder_of;
use crate::prepare::graft::{Graft, Onto};
use crate::state::branches::Branched;
use crate::state::keys::{FOLDER_OWNERS, OWNERS};
use crate::state::owners::{self, Folder, Part};

/// The number of searches in the index of folders for one table. One serves a tree of folders.
const SEARCHES_MAX: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Home {
    Own,
    /// Another table, or another branch.
    Foreign,
    Nobody,
    /// The limit of searches is reached.
    Unknown,
}

pub struct Homes<'a> {
    scope: &'a Scope<'a>,
    /// The locations of the table, without the one that all its branches share.
    locations: Vec<String>,
    paths: Vec<String>,
    /// The beginning of the folders that this branch has had for the table.
    forks: Option<String>,
    /// The searched folders. The flag is true if all folders in one have the same owner.
    searched: Vec<(String, bool, Home)>,
    /// The last folder as its file spells it.
    last: Option<(String, Home)>,
}

impl<'a> Homes<'a> {
    pub fn new(scope: &'a Scope<'a>, &Graft { branch, fork, onto, .. }: &Graft<'_>) -> Self {
        let (owner, shared) = match onto {
            Onto::Existing(now) => {
                (OWNERS.get(scope.store, &now.id), Some(folders::parent(&fork.location)))
            }
            Onto::New { .. } => (OWNERS.get(&Branched::new(scope.store, branch), &fork.id), None),
        };
        let all = owner.into_iter().flat_map(|owner| owner.folders);
        let (paths, locations) =
            all.filter(|it| Some(&*it.url) != shared).partition(Folder::is_path);
        let [paths, mut locations] =
            [paths, locations].map(|all: Vec<_>| Vec::from_iter(all.into_iter().map(|it| it.url)));
        locations.push(fork.location.clone());
        let forks = shared.map(|all| format!("{all}/{}-", name_digest(&branch.name)));
        Self { scope, locations, paths, forks, searched: Vec::new(), last: None }
    }

    pub fn locations(&self) -> impl Iterator<Item = &str> {
        self.locations.iter().map(String::as_str)
    }

    /// Returns the owner of the folder of a file.
    pub fn of(&mut self, file: &str) -> Home {
        let spelled = folders::parent(file);
        if let Some((_, home)) = self.last.as_ref().filter(|(last, _)| last == spelled) {
            return *home;
        }
        // A disk follows `..`, and a bucket does not. Clients differ on `?` and `#`.
        let literal = file.replace(['?', '#'], "_");
        let readings = [file, &literal, &literal.replace("/..", "/__")].map(folder_of);
        let homes = readings.map(|folder| folder.map_or(Home::Nobody, |it| self.of_folder(&it)));
        let worst =
            [Home::Foreign, Home::Unknown, Home::Nobody].into_iter().find(|it| homes.contains(it));
        self.last.insert((spelled.to_owned(), worst.unwrap_or(Home::Own))).1
    }

    fn of_folder(&mut self, folder: &str) -> Home {
        let url = &format!("{folder}/");
        let is_forked = self.forks.as_ref().is_some_and(|start| url.starts_with(start));
        if is_forked || self.locations.iter().any(|own| is_in(url, own)) {
            return Home::Own;
        } else if branches::is_within(url) {
            return Home::Foreign;
        }
        let mut known = self.searched.iter();
        match known.find(|(top, is_tree, _)| top == folder || *is_tree && is_in(url, top)) {
            Some((.., home)) => *home,
            None if self.searched.len() == SEARCHES_MAX => Home::Unknown,
            None => self.search(folder, url),
        }
    }

    fn search(&mut self, folder: &str, url: &str) -> Home {
        let store = self.scope.store;
        let around = owners::around(store, Part::Locations, url, "");
        let home = if around.iter().any(|(_, id)| owners::find(store, *id).is_some())
            || self.scope.is_foreign(url, &self.paths)
        {
            Home::Foreign
        } else if self.paths.iter().any(|own| is_in(url, own)) {
            Home::Own
        } else {
            Home::Nobody
        };
        let has_no_owners = |top: &&str| {
            let prefixes = [Part::Locations, Part::Paths].map(|part| owners::prefix(part, top));
            !top.is_empty()
                && !top.ends_with('/')
                && prefixes.iter().all(|it| FOLDER_OWNERS.scan_prefix(store, it).next().is_none())
        };
        let outer = std::iter::successors(Some(folder), |inner| Some(folders::parent(inner)));
        let tree = outer.take_while(has_no_owners).last();
        self.searched.push((tree.unwrap_or(folder).to_owned(), tree.is_some(), home));
        home
    }
}
