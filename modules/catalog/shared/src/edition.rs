//! The editions of the catalog. Their files differ in one marked byte, so `xtask` makes one edition
//! of another without a compiler. The features of the crate choose the byte of a build.

/// An edition. Its number is the marked byte.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
enum Edition {
    /// The build in a released program.
    Shipped = b's',
    /// The build in the program of a plain `cargo build`.
    Dev = b'd',
    /// Any other build, such as that of `cargo component build`.
    Local = b'l',
    /// Version 2.0.0, which the demonstration and the tests activate.
    Second = b'2',
}

const BUILT: Edition = if cfg!(feature = "v2") {
    Edition::Second
} else if cfg!(feature = "shipped") {
    Edition::Shipped
} else if cfg!(feature = "dev") {
    Edition::Dev
} else {
    Edition::Local
};

/// The text by which `xtask` finds the byte, and the byte.
static MARK: [u8; 17] = {
    let mut mark = *b"catalog-edition:?";
    mark[mark.len() - 1] = BUILT as u8;
    mark
};

fn is(edition: Edition) -> bool {
    // The compiler must not assume that the file still has the byte of the build.
    std::hint::black_box(&MARK).last() == Some(&(edition as u8))
}

/// Returns whether this is version 2.0.0. It has the same stored state, one more relation, and
/// `rule.columns` on all tables.
pub fn is_second() -> bool {
    is(Edition::Second)
}

/// Returns the version of the module. A cluster refuses other bytes under a version that it knows,
/// so only the shipped edition has the plain version.
pub fn version() -> &'static str {
    if is_second() {
        "2.0.0"
    } else if is(Edition::Shipped) {
        env!("CARGO_PKG_VERSION")
    } else if is(Edition::Dev) {
        concat!(env!("CARGO_PKG_VERSION"), "+dev")
    } else {
        concat!(env!("CARGO_PKG_VERSION"), "+local")
    }
}
