//! Documents in memory, with the rules of the host.

use std::collections::{BTreeMap, BTreeSet};

use quorate_wire::{Failure, errors};

use crate::folders::SURVEY;
use crate::machine::Document;
use crate::parts::{self, Reading};

/// The maximum number of documents that one request can need, and that it can write at once.
pub(super) const DOCUMENTS_MAX: usize = 256;
/// The maximum number of documents that one request can read, with the optional ones.
const READS_MAX: usize = 10_240;
/// The maximum bytes of these documents.
const DOCUMENT_BYTES_MAX: usize = 2 * parts::DOCUMENT_BYTES_MAX;

/// The documents of a test, and the folders that the module has claimed.
///
/// # Panics
/// Panics where the host refuses a defect of the module: if a document is written twice or outside
/// of all claimed folders, or if a request exceeds the limits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryDocuments {
    folders: BTreeSet<String>,
    /// Locations as they were written and contents, by the normal form of the locations.
    documents: BTreeMap<String, (String, Vec<u8>)>,
}

impl MemoryDocuments {
    /// Returns locations and contents of all documents, in the order of the locations.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.documents.values().map(|(location, content)| (&**location, &content[..]))
    }

    /// Returns the content of a document.
    pub fn get(&self, location: &str) -> Option<&[u8]> {
        self.documents.get(&normal(location)).map(|(_, content)| &content[..])
    }

    /// Adds or replaces a document, as another program would that uses the same storage.
    pub fn put(&mut self, location: &str, content: impl Into<Vec<u8>>) {
        self.documents.insert(normal(location), (location.to_owned(), content.into()));
    }

    /// Removes a document, as another program would that uses the same storage.
    pub fn remove(&mut self, location: &str) {
        self.documents.remove(&normal(location));
    }

    /// Claims a folder, as a module does with [`Writing::claims`](crate::Writing::claims).
    pub fn claim(&mut self, folder: &str) {
        self.folders.insert(format!("{}/", normal(folder).trim_end_matches('/')));
    }

    pub(super) fn is_claimed(&self, location: &str) -> bool {
        let location = normal(location);
        self.folders.iter().any(|folder| location.starts_with(folder))
    }

    /// A claimed folder itself is not empty, because the host keeps a marker in it.
    fn is_empty_folder(&self, folder: &str) -> bool {
        let folder = &normal(folder.trim_end_matches('/'));
        let prefix = format!("{folder}/");
        let below = self.documents.range(prefix.clone()..);
        let mut below = below.take_while(|(location, _)| location.starts_with(&prefix));
        self.is_claimed(folder)
            && below.all(|(location, (_, content))| location.ends_with('/') && content.is_empty())
    }

    /// Adds a document to those that the request has read, and returns it as the module gets it.
    pub(super) fn read(
        &self,
        location: String,
        how: Reading,
        documents: &mut Vec<Document>,
    ) -> Result<Document, Failure> {
        if let Some(folder) = location.strip_prefix(SURVEY)
            && how.optional_bytes_max.is_none()
        {
            let content = self.is_empty_folder(folder).then(Vec::new);
            let survey = Document { location, content };
            documents.push(survey.clone());
            check_limits((documents.len(), READS_MAX), 0);
            return Ok(survey);
        }
        let asked = how.optional_bytes_max.and(location.strip_prefix(parts::MISSING));
        let is_claimed = self.is_claimed(asked.unwrap_or(&location));
        if !is_claimed && how.optional_bytes_max.is_none() {
            let message = format!("'{location}' is in no folder of this cluster");
            return Err(Failure::of(errors::OTHER_OWNER, message));
        }
        let bytes_max = how.optional_bytes_max.unwrap_or(u64::MAX);
        let content = match asked {
            Some(asked) => self.get(asked).is_none().then_some(&[][..]),
            None => self.get(&location),
        };
        let content = content.filter(|all| is_claimed && all.len() as u64 <= bytes_max);
        documents.push(Document { location: location.clone(), content: content.map(Vec::from) });
        let contents = documents.iter().map(|document| document.content.as_ref());
        let bytes = contents.map(|content| content.map_or(0, Vec::len)).sum();
        check_limits((documents.len(), READS_MAX), bytes);
        let content = content.map(|all| if how.is_held { Vec::new() } else { all.to_vec() });
        Ok(Document { location, content })
    }

    /// Claims folders and writes new documents.
    pub(super) fn write(&mut self, claims: &[String], documents: &[(String, Vec<u8>)]) {
        let bytes = documents.iter().map(|(_, content)| content.len()).sum();
        check_limits((claims.len().max(documents.len()), DOCUMENTS_MAX), bytes);
        claims.iter().for_each(|folder| self.claim(folder));
        for (location, content) in documents {
            assert!(self.is_claimed(location), "'{location}' is in no claimed folder");
            // It stands for an empty folder, and this store has no folders, like a bucket.
            if location.ends_with('/') && content.is_empty() {
                continue;
            }
            assert!(self.get(location).is_none(), "'{location}' was written twice");
            self.put(location, content.clone());
        }
    }
}

/// Returns the same text for all spellings of a scheme that the host takes for one.
fn normal(location: &str) -> String {
    match location.split_once(":/") {
        Some(("s3a" | "s3n", rest)) => format!("s3:/{rest}"),
        Some(("abfs", rest)) => format!("abfss:/{rest}"),
        Some(("file", path)) if !path.starts_with('/') => format!("file:///{path}"),
        _ => location.to_owned(),
    }
}

pub(super) fn check_limits((documents, count_max): (usize, usize), bytes: usize) {
    assert!(documents <= count_max, "a request used {documents} documents");
    assert!(bytes <= DOCUMENT_BYTES_MAX, "a request used documents with {bytes} bytes");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folders::is_empty;

    #[test]
    fn a_folder_is_empty_if_it_is_in_a_claimed_one_and_has_no_file_at_any_depth() {
        let (mut store, mut read) = (MemoryDocuments::default(), Vec::new());
        store.claim("s3://b/own");
        store.put("s3://b/own/t/data/", "");
        store.put("s3://b/own/t2/data/1", "");
        for (url, expected) in
            [("s3://b/own/t", true), ("s3://b/own/t2", false), ("s3://b/other/t", false)]
        {
            assert_eq!(is_empty(&read, url), None);
            assert!(store.read(format!("{SURVEY}{url}"), Reading::default(), &mut read).is_ok());
            assert_eq!(is_empty(&read, url), Some(expected), "{url}");
        }
    }
}
