//! Finds the files that tables refer to.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

use futures_util::{StreamExt, stream};

use super::avro::{self, Datum};
use super::document::Metadata;
use crate::lake::files::Files;

/// Number of files that are in memory at once.
const PARALLEL: usize = 8;
/// Number of manifests that are collected before they are read.
const MANIFESTS: usize = 1000;
/// Maximum number of files that are remembered as read. Further ones may be read again.
const READ_MAX: usize = 4_000_000;

/// Ids of fields, from the tables of the specification.
const MANIFEST_PATH: i64 = 500;
const STATUS: i64 = 0;
const FILE_PATH: i64 = 100;
/// The status of a file that its snapshot has removed. Earlier snapshots name it in manifests of
/// their own.
const DELETED: Datum = Datum::Int(2);

/// A file in the tree of a table.
pub enum Found<'a> {
    /// The table needs this file, which may not exist.
    File(&'a str),
    /// The table refers to this file, but can be read without it: statistics, and earlier metadata
    /// documents.
    Extra(&'a str),
    /// This file does not exist, so the files below it are unknown.
    Missing(&'a str),
    /// This file could not be read, so the files below it are unknown.
    Unread(&'a str, anyhow::Error),
}

/// Reports the files that a file names.
type Parse = fn(&[u8], &mut dyn FnMut(&str)) -> anyhow::Result<()>;

/// Walks through the trees of tables. Reads each manifest once, however many snapshots share it.
pub struct References {
    files: Files,
    hashers: [RandomState; 2],
    read: HashSet<[u64; 2]>,
}

impl References {
    pub fn new(files: Files) -> Self {
        Self { files, hashers: Default::default(), read: HashSet::new() }
    }

    /// Reports all files to which a metadata document refers, and the document itself. Leaves out
    /// the files below manifest lists and manifests that were read before.
    pub async fn follow(&mut self, document: &str, report: &mut dyn FnMut(Found<'_>)) {
        report(Found::File(document));
        let metadata = match self.files.read(document).await {
            Ok(Some(content)) => Metadata::parse(&content),
            Ok(None) => return report(Found::Missing(document)),
            Err(error) => Err(error),
        };
        let metadata = match metadata {
            Ok(metadata) => metadata,
            Err(error) => return report(Found::Unread(document, error)),
        };
        metadata.extras().for_each(|file| report(Found::Extra(file)));
        let mut manifests: Vec<_> = metadata.manifests().map(str::to_owned).collect();
        let mut lists = metadata.manifest_lists().map(str::to_owned);
        loop {
            let some: Vec<_> = lists.by_ref().take(PARALLEL).collect();
            if some.is_empty() {
                break;
            }
            self.read(some, manifest_list, report, Some(&mut manifests)).await;
            if manifests.len() >= MANIFESTS {
                self.manifests(&mut manifests, report).await;
            }
        }
        self.manifests(&mut manifests, report).await;
    }

    async fn manifests(&mut self, manifests: &mut Vec<String>, report: &mut dyn FnMut(Found<'_>)) {
        manifests.sort_unstable();
        manifests.dedup();
        self.read(std::mem::take(manifests), manifest, report, None).await;
    }

    /// Reports files, and reads those that were not read before. Adds the files that they name to
    /// `named`, or reports them.
    async fn read(
        &mut self,
        paths: Vec<String>,
        parse: Parse,
        report: &mut dyn FnMut(Found<'_>),
        mut named: Option<&mut Vec<String>>,
    ) {
        let mut new = Vec::new();
        for path in paths {
            report(Found::File(&path));
            let key = self.key(&path);
            if !self.read.contains(&key) {
                new.push((path, key));
            }
        }
        let files = &self.files;
        let reads = new.into_iter().map(|(path, key)| async move {
            let content = files.read(&path).await;
            (content, path, key)
        });
        let mut reads = stream::iter(reads).buffer_unordered(PARALLEL);
        while let Some((content, path, key)) = reads.next().await {
            let parsed = match content {
                Ok(Some(content)) => parse(&content, &mut |file| match &mut named {
                    Some(named) => named.push(file.to_owned()),
                    None => report(Found::File(file)),
                }),
                Ok(None) => {
                    report(Found::Missing(&path));
                    continue;
                }
                Err(error) => Err(error),
            };
            match parsed {
                Ok(()) if self.read.len() < READ_MAX => drop(self.read.insert(key)),
                Ok(()) => {}
                Err(error) => report(Found::Unread(&path, error)),
            }
        }
    }

    fn key(&self, path: &str) -> [u64; 2] {
        self.hashers.each_ref().map(|hasher| hasher.hash_one(path))
    }
}

/// Reports the manifests in a manifest list.
fn manifest_list(file: &[u8], report: &mut dyn FnMut(&str)) -> anyhow::Result<()> {
    avro::read(file, [MANIFEST_PATH], |[path]| match path {
        Some(Datum::Text(path)) => {
            report(&path);
            Ok(())
        }
        _ => anyhow::bail!("an entry names no manifest"),
    })
}

/// Reports the files in a manifest, except for deleted ones.
fn manifest(file: &[u8], report: &mut dyn FnMut(&str)) -> anyhow::Result<()> {
    avro::read(file, [STATUS, FILE_PATH], |[status, path]| match path {
        _ if status == Some(DELETED) => Ok(()),
        Some(Datum::Text(path)) => {
            report(&path);
            Ok(())
        }
        _ => anyhow::bail!("an entry names no file"),
    })
}
