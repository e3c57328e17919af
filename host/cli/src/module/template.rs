//! The files that are embedded in this program: those of a new crate, with the sources of the SDK,
//! and the client for TypeScript.

use std::fs;
use std::path::Path;

use anyhow::Context;

/// The folder of the SDK in a crate.
pub(super) const SDK: &str = "sdk/";

/// The files of one kind of crate.
pub(super) struct Template {
    /// The word for what the crate builds.
    pub kind: &'static str,
    /// The manifest of the SDK, which only this kind of crate has.
    pub sdk_manifest: &'static str,
    /// Path and content of each file. Outside of the SDK, the contents have `my-module`,
    /// `my_module` and `MyModule` where the name of the new crate belongs.
    pub files: &'static [(&'static str, &'static [u8])],
}

pub(super) const MODULE: Template = Template {
    kind: "module",
    sdk_manifest: "sdk/guest-sdk/Cargo.toml",
    files: include!(concat!(env!("OUT_DIR"), "/module_template.rs")),
};

pub(super) const RULE: Template = Template {
    kind: "rule",
    sdk_manifest: "sdk/rule/Cargo.toml",
    files: include!(concat!(env!("OUT_DIR"), "/rule_template.rs")),
};

pub(super) const JAVASCRIPT_RULE: Template = Template {
    kind: "rule",
    sdk_manifest: "sdk/build.js",
    files: include!(concat!(env!("OUT_DIR"), "/javascript_template.rs")),
};

pub(super) const TYPESCRIPT_MODULE: Template = Template {
    kind: "module",
    sdk_manifest: "sdk/package.json",
    files: include!(concat!(env!("OUT_DIR"), "/typescript_template.rs")),
};

/// The files that `--template web` writes over those of [`TYPESCRIPT_MODULE`].
pub(super) const WEB_APPLICATION: &[(&str, &[u8])] =
    include!(concat!(env!("OUT_DIR"), "/web_template.rs"));

/// Path and content of each file of the client's package.
pub(super) const TYPESCRIPT_CLIENT: &[(&str, &[u8])] =
    include!(concat!(env!("OUT_DIR"), "/typescript_client.rs"));

/// Returns a name as a type has it, such as `SeatMap` for `seat-map`.
pub(super) fn pascal_case(name: &str) -> String {
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
    let words = words.filter_map(|word| word.split_at_checked(1));
    words.map(|(first, rest)| first.to_ascii_uppercase() + rest).collect()
}

/// Writes a file completely or not at all.
pub(super) fn write(path: &Path, content: &[u8]) -> anyhow::Result<()> {
    let parent = path.parent().expect("each written file is in a folder");
    let written = || -> std::io::Result<()> {
        fs::create_dir_all(parent)?;
        // Both names spell the folder alike, because its absolute path may lead to another mount.
        let partial = parent.join(format!(".tmp{}", std::process::id()));
        let written = fs::write(&partial, content).and_then(|()| fs::rename(&partial, path));
        written.inspect_err(|_| drop(fs::remove_file(&partial)))
    };
    written().with_context(|| format!("cannot write {}", path.display()))
}
