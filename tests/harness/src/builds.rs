//! Makes further builds of a module without a compiler.

use std::fs;
use std::path::Path;

/// Writes a copy of a component whose digest depends on `number`, and returns its path for
/// `quorate module publish --stamp`. The copy has `more_bytes` more than the original.
///
/// # Panics
/// If a file cannot be read or written.
pub fn numbered(component: &str, number: usize, more_bytes: usize, folder: &Path) -> String {
    let mut file = fs::read(component).expect("the module is built");
    // A custom section with an empty name. Its size has four groups of seven bits.
    let content = [&[0][..], &number.to_le_bytes(), &vec![0; more_bytes]].concat();
    let group = |at: usize| (content.len() >> (7 * at)).to_le_bytes()[0] & 0x7f;
    file.extend([0, group(0) | 0x80, group(1) | 0x80, group(2) | 0x80, group(3)]);
    file.extend(content);
    let path = folder.join("numbered.wasm");
    fs::write(&path, file).expect("a test may write files");
    path.display().to_string()
}
