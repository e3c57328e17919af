//! The record of the folders (directories or prefixes) that a database, table or view owns.
//!
//! A table has one *location*, and may have *paths*: folders that properties such as
//! `write.data.path` name. It keeps earlier ones too, because files may still lie there.
//! `state/owners.rs` stores these records and their index.
//!
//! A `Tail` is the last part of a stored key, as plain bytes.

use quorate_guest::{codec, versioned};

use crate::format::folders::is_in;
use crate::shared::keys::Tail;

/// The folders of a database, table or view. Its id is the key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    /// The id of the warehouse. The folders are free as soon as that is dropped.
    pub warehouse: u64,
    /// The kind and state of the owner.
    pub holder: Holder,
    /// The folders, the oldest first.
    pub folders: Vec<Folder>,
}
versioned!(struct Owner { 1 = { warehouse, holder, folders } });

/// The kind and state of an owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Holder {
    /// A namespace.
    Database,
    /// A table or view that exists.
    Live,
    /// A table or view that can be recovered or waits to be purged.
    Dropped {
        /// The levels of its namespace.
        levels: Vec<String>,
        /// Its name.
        name: String,
    },
    /// A table that a client will create with a commit.
    Staged {
        /// The id of its namespace.
        namespace: u64,
        /// Its name.
        name: String,
        /// Its UUID.
        uuid: String,
        /// The number of the user who staged it.
        user: u64,
    },
}
codec!(enum Holder {
    0 = Database,
    1 = Live,
    2 = Dropped { levels, name },
    3 = Staged { namespace, name, uuid, user },
});

/// A folder of an owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder {
    /// The URL in normal form.
    pub url: String,
    /// The use of the folder.
    pub role: Role,
    /// True if the catalog has checked that the owner may have this folder. The credentials of a
    /// table give access to a path only if the path is checked.
    pub is_checked: bool,
    /// The time at which a client chose the folder for a table or view. `None` if the catalog made
    /// it up, or if it came with the table's files.
    pub chosen_us: Option<u64>,
}
codec!(struct Folder { url, role, is_checked, chosen_us });

/// The use of a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The location.
    Location,
    /// An earlier location.
    Earlier,
    /// A path for data files.
    Data,
    /// The path for metadata files.
    Metadata,
    /// An earlier path.
    EarlierPath,
}
codec!(enum Role { 0 = Location, 1 = Earlier, 2 = Data, 3 = Metadata, 4 = EarlierPath });

/// A section of the index of folders. Each kind of folder has its own section, so that a search for
/// one kind reads no rows of the other kinds. Never change or reuse a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The present and earlier folders of databases.
    Databases = 0,
    /// The present and earlier locations of tables and views.
    Locations = 1,
    /// The present and earlier paths of tables and views.
    Paths = 2,
}

/// Returns the beginning of the keys of a folder and of all folders in it.
pub fn prefix(part: Part, url: &str) -> Tail {
    Tail([&[part as u8][..], url.as_bytes(), b"/"].concat())
}

impl Folder {
    /// Returns whether a property names or named the folder.
    pub fn is_path(&self) -> bool {
        !matches!(self.role, Role::Location | Role::Earlier)
    }
}

impl Owner {
    /// Returns the location.
    pub fn location(&self) -> &str {
        let found = self.folders.iter().find(|folder| folder.role == Role::Location);
        found.map_or("", |folder| &folder.url)
    }

    /// Returns whether a folder is a present or earlier location, or lies in one.
    pub fn contains(&self, url: &str) -> bool {
        let mut locations = self.folders.iter().filter(|folder| !folder.is_path());
        locations.any(|folder| folder.url == url || is_in(url, &folder.url))
    }

    /// Makes a folder the location. The present one becomes an earlier one.
    pub fn move_to(&mut self, url: &str, is_checked: bool, chosen_us: Option<u64>) {
        self.folders.retain(|folder| folder.is_path() || folder.url != url);
        for folder in self.folders.iter_mut().filter(|folder| folder.role == Role::Location) {
            folder.role = Role::Earlier;
        }
        let (url, role) = (url.to_owned(), Role::Location);
        self.folders.push(Folder { url, role, is_checked, chosen_us });
    }

    /// Returns the key of a folder in the index: the part, the URL, a slash, a zero and the id.
    pub fn key(&self, id: u64, folder: &Folder) -> Tail {
        let part = match self.holder {
            Holder::Database => Part::Databases,
            _ if folder.is_path() => Part::Paths,
            _ => Part::Locations,
        };
        Tail([&prefix(part, &folder.url).0[..], &[0], &id.to_be_bytes()].concat())
    }
}
