//! Sets of files with a limit on their memory.

use std::borrow::Cow;
use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::iter::once;

use percent_encoding::percent_decode_str;
use quorate_wire::store_url::StoreUrl;

/// Size of a set in bits: 64 MiB. Only what is used takes up memory.
const BITS: u64 = 1 << 29;
/// Number of bits for each path. With 50 million paths, one in 200 others is wrongly found.
const BITS_PER_PATH: u64 = 7;
/// Maximum size of an exact set. Such sets only save reads.
const DIGESTS_MAX: usize = 4_000_000;
/// Memory for each path while an exact set grows, in bytes.
const DIGEST_BYTES: usize = 60;

/// A Bloom filter of files: it finds each file that was added, and very few others.
///
/// Clients write one place in several ways: `s3a://b/x` or `s3://b/x`, `file:/x` or `/x`, `a%20b`
/// or `a b`. All of them are one file here, and buckets do not count.
pub struct PathSet {
    words: Vec<u64>,
    hashers: [RandomState; 2],
    only_names: bool,
}

impl PathSet {
    /// Creates a set that tells files by their paths.
    pub fn new() -> Self {
        let words = usize::try_from(BITS / 64).expect("the size fits");
        Self { words: vec![0; words], hashers: Default::default(), only_names: false }
    }

    /// Creates a set that tells files by their names without folders. So it also finds a file if
    /// its folder has two names, for example because of a symbolic link.
    pub fn of_names() -> Self {
        Self { only_names: true, ..Self::new() }
    }

    pub fn insert(&mut self, path: &str) {
        for spelling in self.spellings(path) {
            for (word, bit) in self.bits(&spelling) {
                self.words[word] |= bit;
            }
        }
    }

    pub fn contains(&self, path: &str) -> bool {
        let is_set = |(word, bit): (usize, u64)| self.words[word] & bit != 0;
        self.spellings(path).any(|path| self.bits(&path).all(is_set))
    }

    fn bits(&self, path: &str) -> impl Iterator<Item = (usize, u64)> + use<> {
        let [first, step] = [0, 1].map(|hasher: usize| self.hashers[hasher].hash_one(path));
        (0..BITS_PER_PATH).map(move |number| {
            let bit = first.wrapping_add(number.wrapping_mul(step | 1)) % BITS;
            (usize::try_from(bit / 64).expect("the size fits"), 1 << (bit % 64))
        })
    }

    /// Returns the path or name as it is, and decoded if it has encoded characters.
    fn spellings<'a>(&self, path: &'a str) -> impl Iterator<Item = Cow<'a, str>> + use<'a> {
        let only_names = self.only_names;
        // Some clients end a path where the query of a URL would begin.
        let cut = path.split_once(['?', '#']).map(|(before, _)| before);
        once(path).chain(cut).flat_map(move |path| {
            let plain = if only_names { name(path) } else { normal(path) };
            let decoded = plain.contains('%').then(|| {
                let decoded = percent_decode_str(&plain).decode_utf8_lossy();
                Cow::Owned(if only_names {
                    name(&decoded).into_owned()
                } else {
                    decoded.into_owned()
                })
            });
            once(plain).chain(decoded)
        })
    }
}

/// Returns the name of a file in lower case, because some file systems ignore the case.
fn name(path: &str) -> Cow<'_, str> {
    let name = path.rsplit(['/', '\\']).find(|name| !name.is_empty()).unwrap_or(path);
    if name.contains(char::is_uppercase) { name.to_lowercase().into() } else { name.into() }
}

/// An exact set of places, with 16 bytes for each.
#[derive(Default)]
pub struct Digests {
    hashers: [RandomState; 2],
    digests: HashSet<[u64; 2]>,
}

impl Digests {
    /// Adds a path, unless the set is full.
    pub fn insert(&mut self, path: &str) {
        if self.digests.len() < DIGESTS_MAX {
            self.digests.insert(self.digest(path));
        }
    }

    /// Adds a path. Forgets all others first if the set could grow beyond this many bytes.
    pub fn insert_within(&mut self, path: &str, bytes: usize) {
        if self.digests.len() >= bytes / DIGEST_BYTES {
            self.digests.clear();
        }
        self.insert(path);
    }

    pub fn contains(&self, path: &str) -> bool {
        self.digests.contains(&self.digest(path))
    }

    fn digest(&self, path: &str) -> [u64; 2] {
        self.hashers.each_ref().map(|hasher| hasher.hash_one(path))
    }
}

/// Returns a path without scheme, bucket and superfluous parts.
fn normal(path: &str) -> Cow<'_, str> {
    let url = StoreUrl::parse(path).filter(|url| !url.scheme.contains('/'));
    let path = url.map_or(path, |url| url.path);
    if !path.contains("//") && !path.contains("/.") {
        return Cow::Borrowed(path);
    }
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    Cow::Owned(format!("/{}", parts.join("/")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_place_are_found_and_other_places_are_not() {
        let mut set = PathSet::new();
        for (added, same, other) in [
            ("s3a://b/lake/x", "s3://b/lake/x", "s3://b/lake/x1"),
            ("file:/lake/a", "file:///lake/a", "file:///lake"),
            ("/lake/b", "file:///lake/b", "file:///lake/B"),
            ("s3://b/lake/k=a%20b/c", "s3://b/lake/k=a b/c", "s3://b/lake/k=a+b/c"),
            ("s3://b/lake/k=c d/c", "s3://b/lake/k=c%20d/c", "s3://b/lake/k=c/c"),
            ("file:///lake//d/./e", "file:///lake/d/e", "file:///lake/d/f"),
            ("file:///lake/.hidden", "/lake/.hidden", "/lake/hidden"),
        ] {
            assert!(!set.contains(same), "{same}");
            set.insert(added);
            assert!(set.contains(added) && set.contains(same), "{same}");
            assert!(!set.contains(other), "{other}");
        }
    }

    #[test]
    fn a_file_is_found_in_a_folder_with_another_name() {
        let mut set = PathSet::of_names();
        set.insert("file:///tmp/lake/t/data/a%20b-1.parquet");
        assert!(set.contains("file:///private/tmp/lake/t/data/a b-1.parquet"));
        assert!(!set.contains("file:///tmp/lake/t/data/a b-2.parquet"));
        for (number, path) in
            ["s3://b/0?versionId=7", "/t/x%2F1", "C:\\t\\2", "/t/3/"].iter().enumerate()
        {
            set.insert(path);
            assert!(set.contains(&format!("s3://c/{number}")), "{path}");
        }
    }

    #[test]
    fn many_paths_are_told_from_as_many_others() {
        let mut set = PathSet::new();
        let path = |number: u32| format!("s3://b/lake/shop/orders/data/{number:08}.parquet");
        (0..100_000).for_each(|number| set.insert(&path(number)));
        assert!((0..100_000).all(|number| set.contains(&path(number))));
        let wrong = (100_000..200_000).filter(|number| set.contains(&path(*number))).count();
        assert!(wrong <= 1, "{wrong}");
    }
}
