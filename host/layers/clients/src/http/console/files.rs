//! The files of `host/console/web`, and under `client/` those of `typescript/src`. The program
//! contains them. Only a build for tests reads the folders instead, so that an edit of the console
//! needs no build.

use std::borrow::Cow;

/// The endings of the files that browsers get, with their media types.
const MEDIA_TYPES: [(&str, &str); 5] = [
    (".html", "text/html; charset=utf-8"),
    (".js", "text/javascript; charset=utf-8"),
    (".css", "text/css; charset=utf-8"),
    (".svg", "image/svg+xml"),
    (".txt", "text/plain; charset=utf-8"),
];

/// Returns the names of the files that browsers get, in their order.
pub(super) fn names() -> impl Iterator<Item = String> {
    source::names().filter(|name| media_type(name).is_some())
}

/// Returns the media type and the content of a file.
pub(super) fn find(name: &str) -> Option<(&'static str, Cow<'static, [u8]>)> {
    Some((media_type(name)?, source::content(name)?))
}

fn media_type(name: &str) -> Option<&'static str> {
    MEDIA_TYPES.iter().find(|(ending, _)| name.ends_with(ending)).map(|(_, kind)| *kind)
}

#[cfg(not(feature = "fault-injection"))]
mod source {
    use super::Cow;

    /// The name and content of each file. `build.rs` writes the list.
    const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/console.rs"));

    pub fn names() -> impl Iterator<Item = String> {
        FILES.iter().map(|(name, _)| (*name).to_owned())
    }

    pub fn content(name: &str) -> Option<Cow<'static, [u8]>> {
        FILES.iter().find(|(known, _)| *known == name).map(|(_, content)| Cow::Borrowed(*content))
    }
}

#[cfg(feature = "fault-injection")]
mod source {
    use std::path::{Path, PathBuf};

    use super::Cow;

    /// The folders, each after the beginning of its files' names.
    const FOLDERS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/console_folders.rs"));
    /// The beginnings of the names of the files that the program would not contain.
    const LEFT_OUT: &[&str] = include!(concat!(env!("OUT_DIR"), "/console_left_out.rs"));

    /// Returns the name and the path of each file.
    fn files() -> Vec<(String, PathBuf)> {
        let mut files = Vec::new();
        for (beginning, folder) in FOLDERS {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
            for entry in walkdir::WalkDir::new(&folder).sort_by_file_name().into_iter().flatten() {
                let Ok(within) = entry.path().strip_prefix(&folder) else { continue };
                let name = format!("{beginning}{}", within.display());
                if !LEFT_OUT.iter().any(|left_out| name.starts_with(left_out)) {
                    files.push((name, entry.into_path()));
                }
            }
        }
        files
    }

    pub fn names() -> impl Iterator<Item = String> {
        files().into_iter().map(|(name, _)| name)
    }

    pub fn content(name: &str) -> Option<Cow<'static, [u8]>> {
        // A name from a request could lead out of the folder.
        let (_, path) = files().into_iter().find(|(known, _)| known == name)?;
        std::fs::read(path).ok().map(Cow::Owned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_within_the_folder_are_found() {
        assert!(
            names().any(|name| name == "core/server.js") && names().all(|it| find(&it).is_some())
        );
        for name in ["../tests/console.test.js", "core/../index.html", "/etc/hosts.txt", "core"] {
            assert!(find(name).is_none(), "{name}");
        }
    }

    #[test]
    fn pages_get_the_scripts_of_the_client_for_typescript() {
        let (_, served) = find("client/index.js").expect("the client has an entry");
        assert_eq!(&*served, include_bytes!("../../../../../../typescript/src/index.js"));
        assert!(find("client/index.d.ts").is_none() && find("client/../package.json").is_none());
    }

    #[test]
    fn only_a_build_with_the_feature_has_the_pages_and_readers_of_the_catalog() {
        for name in ["lake-console.js", "iceberg/avro.js", "vendor/hyparquet/read.js"] {
            assert_eq!(find(name).is_some(), cfg!(feature = "lake"), "{name}");
        }
        assert!(find("pages/module.js").is_some());
    }
}
