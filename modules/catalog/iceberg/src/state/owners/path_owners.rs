//! Tells to whom the folder of a file belongs, for a file that a table names.
//!
//! A writer can name any file in a manifest, also one of another table. So the catalog goes by the
//! folder, before it reads a file for a user or accepts it in a commit or merge. A caller makes one
//! [`PathOwners`] for a table, and asks it about each file. `docs/internals/catalog.md` says what
//! the callers make of each [`PathOwner`].
//!
//! A *location* is the main folder of a table, and a *path* is one that a property such as
//! `write.data.path` names. A *fork* is the table on a branch, with a location of its own.
//!
//! The *index* lists the folders of all tables. A *floor* is a folder at which a search outwards
//! stops. *Main* is the main catalog, and a *document* is a metadata file. A folder is *checked* if
//! the catalog has made sure that the table may have it. A *staged* table is one that a later
//! commit will create.

use std::cell::{OnceCell, RefCell};

use quorate_guest::ReadStore;
use quorate_guest::store::prefix_end;

use super::{Holder, Owner, Part, databases};
use crate::format::branches;
use crate::format::folders::{self, is_in};
use crate::state::keys::{FOLDER_OWNERS, OWNERS, WAREHOUSES};
use crate::state::model::Object;

/// The most searches in the index of folders that one [`PathOwners`] makes. One search often
/// answers for a folder and all folders in it.
const SEARCHES_MAX: usize = 256;
const PARTS: [Part; 2] = [Part::Locations, Part::Paths];

/// The relation of a folder to a table, from the most trusted to the least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PathOwner {
    /// A present or earlier location, or a path that the table has for itself.
    Exclusive,
    /// The table is on a branch, and the folder is `Exclusive` for the same table in main.
    Inherited,
    /// A folder that only this table names, but that the catalog has not reserved for the table.
    Claimed,
    /// A folder that this table names, and in which other tables may write too.
    Shared,
    /// A folder of no table.
    Unowned,
    /// The limit of searches is reached.
    Unknown,
    /// The folder of another table, or of another branch.
    Foreign,
}

/// A file that the host can read.
#[derive(Debug, Clone)]
pub struct LocatedFile {
    /// The URL in normal form.
    pub url: String,
    pub owner: PathOwner,
}

/// The reason why a folder is a table's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tie {
    /// A new document names the folder, and `apply` has not agreed yet.
    Named,
    /// A property of the table names the folder, or has named it.
    Path,
    /// A present or earlier location.
    Location,
    /// A location that is known to contain no folder of another table.
    CheckedLocation,
}

/// A folder of the table, with the reason why it is the table's.
#[derive(Clone, PartialEq, Eq)]
struct Tied {
    url: String,
    tie: Tie,
}

/// The result of a search in the index.
struct Searched {
    folder: String,
    /// True if the result also holds for all folders in that one.
    is_tree: bool,
    /// The table's own folder around `folder` at the time of the search.
    around: Option<Tied>,
    owner: PathOwner,
}

/// The folders of one table.
pub struct PathOwners<'a> {
    store: &'a dyn ReadStore,
    /// `None` for a table that does not exist yet.
    id: Option<u64>,
    warehouse: Option<u64>,
    folders: Vec<Tied>,
    /// The beginning of the folders that one branch has had for the table.
    forks: Option<String>,
    /// The paths that the table has for itself, once they were needed.
    own_paths: OnceCell<Vec<String>>,
    /// The earlier searches, at most [`SEARCHES_MAX`].
    searched: RefCell<Vec<Searched>>,
    /// The last result of [`of_file`](Self::of_file), with the folder as its file spells it.
    last: RefCell<Option<LocatedFile>>,
}

impl<'a> PathOwners<'a> {
    /// Returns the folders of a table in main, on a branch, or in the past.
    pub fn of_table(store: &'a dyn ReadStore, table: &Object) -> Self {
        let mut path_owners = Self::of_id(store, Some(table.id));
        // `left` has the earlier locations.
        table.left.iter().for_each(|url| path_owners.add(url));
        path_owners.move_to(&table.location);
        path_owners
    }

    /// Returns the folders that the index has for a table.
    pub fn of_id(store: &'a dyn ReadStore, id: Option<u64>) -> Self {
        Self::of_owner(store, id, id.and_then(|id| OWNERS.get(store, &id)))
    }

    /// Works as [`of_id`](Self::of_id), with a row that the caller has read already.
    pub fn of_owner(store: &'a dyn ReadStore, id: Option<u64>, owner: Option<Owner>) -> Self {
        let warehouse = owner.as_ref().map(|owner| owner.warehouse);
        let folders = owner.into_iter().flat_map(|owner| owner.folders).map(|folder| {
            let tie = if folder.is_path() {
                Tie::Path
            } else if folder.is_checked {
                Tie::CheckedLocation
            } else {
                Tie::Location
            };
            Tied { url: folder.url, tie }
        });
        Self {
            store,
            id,
            warehouse,
            folders: folders.collect(),
            forks: None,
            own_paths: OnceCell::new(),
            searched: RefCell::default(),
            last: RefCell::default(),
        }
    }

    /// Adds the present location. If that is a fork, the other folders are inherited.
    pub fn move_to(&mut self, location: &str) {
        self.forks = branches::start_of_forks(location).map(str::to_owned);
        self.add(location);
    }

    /// Counts a folder as a location of the table.
    pub fn add(&mut self, folder: &str) {
        // Only the catalog chooses the folders of branches.
        let is_checked = branches::is_within(folder);
        self.tie(folder, if is_checked { Tie::CheckedLocation } else { Tie::Location });
    }

    /// Adds a folder that a document names, and that may be another table's.
    pub fn name(&mut self, folder: &str) {
        self.tie(folder, Tie::Named);
    }

    fn tie(&mut self, folder: &str, tie: Tie) {
        self.folders.push(Tied { url: folder.to_owned(), tie });
        // The new folder may change the answer for the last file.
        self.last.take();
    }

    /// Returns all folders of the table.
    pub fn folders(&self) -> impl Iterator<Item = &str> {
        self.folders.iter().map(|one| &*one.url)
    }

    /// Returns the present and earlier locations of the table.
    pub fn locations(&self) -> impl Iterator<Item = &str> {
        self.folders.iter().filter(|one| one.tie >= Tie::Location).map(|one| &*one.url)
    }

    /// Classifies a file that the catalog wants to read. Returns `None` if the host reads no such
    /// URL.
    pub fn locate(&self, location: &str) -> Option<LocatedFile> {
        let url = folders::resolve(location).ok()?;
        let owner = self.of_folder(folders::parent(&url));
        Some(LocatedFile { url, owner })
    }

    /// Classifies a file that engines will read. The least trusted reading of its URL counts.
    pub fn of_file(&self, file: &str) -> PathOwner {
        let spelled = folders::parent(file);
        if let Some(last) = self.last.borrow().as_ref().filter(|last| last.url == spelled) {
            return last.owner;
        }

        let of = |file: &str| folder_of(file).map_or(PathOwner::Unowned, |it| self.of_folder(&it));
        let mut owner = of(file);
        // A disk follows `..`, and a bucket does not. Clients differ on `?` and `#`.
        if file.contains(['?', '#']) || file.contains("/..") {
            let literal = file.replace(['?', '#'], "_");
            owner = owner.max(of(&literal)).max(of(&literal.replace("/..", "/__")));
        }

        self.last.replace(Some(LocatedFile { url: spelled.to_owned(), owner }));
        owner
    }

    /// Classifies a folder in normal form.
    pub fn of_folder(&self, folder: &str) -> PathOwner {
        let inside = &format!("{folder}/");
        if self.forks.as_ref().is_some_and(|start| inside.starts_with(start)) {
            return PathOwner::Exclusive;
        }

        // Of the table's folders around this one, the strongest tie counts, and then the innermost.
        // Some ties need no search in the index.
        let around = self.folders.iter().filter(|tied| is_in(inside, &tied.url));
        let around = around.max_by_key(|tied| (tied.tie, tied.url.len()));
        match around.map(|tied| tied.tie) {
            Some(Tie::CheckedLocation) => return self.own(),
            Some(Tie::Path) if self.own_paths().iter().any(|path| is_in(inside, path)) => {
                return self.own();
            }
            _ => {}
        }

        // The writer of a new table may have begun in an earlier incarnation of its branch.
        let is_of_branch =
            branches::is_in_fork(inside) || self.id.is_some() && branches::is_within(inside);
        if is_of_branch && !around.is_some_and(|tied| branches::is_within(&tied.url)) {
            return PathOwner::Foreign;
        }

        // The files of a table may lie in thousands of folders, so results are used again.
        let mut searched = self.searched.borrow_mut();
        let mut known = searched.iter().filter(|earlier| earlier.around.as_ref() == around);
        match known.find(|earlier| {
            earlier.folder == folder || earlier.is_tree && is_in(inside, &earlier.folder)
        }) {
            Some(known) => known.owner,
            None if searched.len() == SEARCHES_MAX => PathOwner::Unknown,
            None => {
                let owner = self.search(inside, around);
                let tree = self.tree_around(folder);
                let folder = tree.unwrap_or(folder).to_owned();
                searched.push(Searched {
                    folder,
                    is_tree: tree.is_some(),
                    around: around.cloned(),
                    owner,
                });
                owner
            }
        }
    }

    /// Returns the class of a folder that the table has for itself in the main catalog.
    fn own(&self) -> PathOwner {
        if self.forks.is_some() { PathOwner::Inherited } else { PathOwner::Exclusive }
    }

    fn own_paths(&self) -> &[String] {
        self.own_paths.get_or_init(|| {
            let warehouse = self.warehouse.and_then(|id| WAREHOUSES.get(self.store, &id));
            let Some((id, warehouse)) = self.id.zip(warehouse) else { return Vec::new() };
            super::own_paths(self.store, id, branches::warehouse_around(&warehouse.location))
        })
    }

    /// Asks the index about a URL. `around` is the table's folder around that URL.
    fn search(&self, url: &str, around: Option<&Tied>) -> PathOwner {
        // A folder that a document merely names is no floor: it may lie in another table's.
        let held = around.filter(|one| one.tie != Tie::Named);
        if self.is_reserved_for_others(url, held.map_or("", |one| &one.url)) {
            return PathOwner::Foreign;
        }
        match around {
            None => PathOwner::Unowned,
            Some(one) if one.tie >= Tie::Location => self.own(),
            Some(one) if self.is_used_by_others(url, &one.url) => PathOwner::Shared,
            Some(_) => PathOwner::Claimed,
        }
    }

    /// Returns whether another table has reserved a folder around a URL and inside of `floor`.
    fn is_reserved_for_others(&self, url: &str, floor: &str) -> bool {
        let mut others =
            PARTS.into_iter().flat_map(|part| super::around(self.store, part, url, floor));
        others.any(|(folder, id)| {
            // An unchecked path reserves nothing, because any table can name any folder as a path.
            let mut all = self.other(id).into_iter().flat_map(|other| other.folders);
            all.any(|one| one.url == folder && (!one.is_path() || one.is_checked))
        })
    }

    /// Returns whether another table has any folder around a URL. `folder` is this table's folder
    /// around the URL. The search stops below the folder of the database around `folder`, so it
    /// ignores another table's path that covers that whole database.
    fn is_used_by_others(&self, url: &str, folder: &str) -> bool {
        let floor = databases::around(self.store, folder).map_or("", |(database, _)| database);
        outwards(folders::parent(url)).take_while(|outer| outer.len() > floor.len()).any(|outer| {
            let mut users = PARTS.into_iter().flat_map(|part| super::at(self.store, part, outer));
            users.any(|id| self.other(id).is_some())
        })
    }

    /// Returns an owner, unless that may be this table. A new table may be any staged one.
    fn other(&self, id: u64) -> Option<Owner> {
        let owner = super::find(self.store, id)?;
        let may_be_this_table = match self.id {
            Some(own_id) => own_id == id,
            None => matches!(owner.holder, Holder::Staged { .. }),
        };
        if may_be_this_table { None } else { Some(owner) }
    }

    /// Returns the outermost folder around a folder in which the index has no further folder.
    fn tree_around<'f>(&self, folder: &'f str) -> Option<&'f str> {
        let is_plain = |top: &&str| {
            PARTS.into_iter().all(|part| {
                let all = FOLDER_OWNERS.stored_key(&super::prefix(part, top));
                // The keys of `top` itself go on with a zero.
                let inner = [&all[..], &[1]].concat();
                self.store.scan(&inner, &prefix_end(&all), false, 1).pairs.is_empty()
            })
        };
        outwards(folder).take_while(is_plain).last()
    }
}

/// Returns a folder and the folders around it.
fn outwards(folder: &str) -> impl Iterator<Item = &str> {
    let all = std::iter::successors(Some(folder), |inner| Some(folders::parent(inner)));
    all.take_while(|it| !it.is_empty() && !it.ends_with('/'))
}

/// Returns the folder of a file in normal form, as an engine finds it that follows `.` and `..`.
fn folder_of(file: &str) -> Option<String> {
    let file = file.split(['?', '#']).next()?;
    let (start, path) = file.split_at(file.find("://").map_or(0, |at| at + "://".len()));

    let mut parts = Vec::new();
    for (at, part) in folders::parent(path).split('/').enumerate() {
        match part {
            // The first part is the bucket, which `..` cannot leave.
            _ if at == 0 => parts.push(part),
            "" | "." => {}
            ".." => parts.truncate((parts.len() - 1).max(1)),
            _ => parts.push(part),
        }
    }

    // A folder that no table could have lies in one that a table may have.
    let url = format!("{start}{}", parts.join("/"));
    let around = std::iter::successors(Some(&*url), |inner| Some(folders::parent(inner)));
    around.take_while(|it| !it.is_empty()).find_map(|it| folders::resolve(it).ok())
}
