//! Makes the test module. The tests of `format2` include this file, too.

use std::fmt::Write;

use quorate_wire::{Codec, Description};

/// Returns the test module with another description and with its text changed by `change`.
pub fn guest_with(description: &Description, change: impl FnOnce(String) -> String) -> Vec<u8> {
    let packed = description.pack();
    let mut escaped = String::new();
    for byte in &packed {
        write!(escaped, "\\{byte:02x}").unwrap();
    }
    let text = include_str!("../tests/guest.wat")
        .replace("DESCRIPTION_BYTES", &packed.len().to_string())
        .replace("\"DESCRIPTION\"", &format!("\"{escaped}\""));
    wat::parse_str(change(text)).unwrap()
}
