//! The files of a new crate, with the sources of the SDK, which are embedded in this program.

/// The folder of the SDK in a crate.
pub(super) const SDK: &str = "sdk/";

/// The files of one kind of crate.
pub(super) struct Template {
    /// The word for what the crate builds.
    pub kind: &'static str,
    /// The manifest of the SDK, which only this kind of crate has.
    pub sdk_manifest: &'static str,
    /// Path and content of each file. Outside of the SDK, the contents have `my-module` and
    /// `my_module` where the name of the new crate belongs.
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
