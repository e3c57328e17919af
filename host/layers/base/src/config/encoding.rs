//! Turns the files that people save into text. A byte order mark chooses UTF-8 or UTF-16, and all
//! else is UTF-8. Lines end with LF or CR LF, as for [`str::lines`].
//!
//! Nothing is guessed: a file in any other form is refused, with the line and the remedy.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs::UTF_8;
use icu_properties::props::{BinaryProperty, DefaultIgnorableCodePoint};

/// Maximum size of a file in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Returns the text of a small file: see [`decode`].
///
/// # Errors
/// If the file cannot be read or decoded, or is larger than any file of settings.
pub fn read(path: &Path) -> io::Result<String> {
    Ok(decode(&read_bytes(path)?)?.into_owned())
}

/// Returns the content of a small file.
///
/// # Errors
/// If the file cannot be read, or is larger than any file of settings.
pub fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it has over {FILE_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

/// Returns the text without its byte order mark.
///
/// # Errors
/// The first line that has invalid bytes, or that fails [`check_line`].
pub fn decode(bytes: &[u8]) -> io::Result<Cow<'_, str>> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    for (number, line) in (1..).zip(text.lines()) {
        check_line(number, line)?;
        if is_malformed && line.contains(char::REPLACEMENT_CHARACTER) {
            return Err(invalid_bytes(number));
        }
    }
    Ok(text)
}

/// Returns the text with U+FFFD in the place of invalid bytes. This suits only a caller that
/// searches the text, as for the blocks of PEM, around which a file may have any bytes.
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// Checks a line without its end.
///
/// # Errors
/// If it shows that the file has another encoding or other line ends, or is two joined files.
pub fn check_line(number: usize, line: &str) -> io::Result<()> {
    let fault = if line.contains('\0') {
        "has a NUL, as in UTF-16 without a byte order mark; save the file as UTF-8"
    } else if line.contains('\r') {
        "has a CR without an LF, which ends no line; save the file with LF or CR LF as line ends"
    } else if line.contains('\u{feff}') {
        "has a byte order mark inside the text, as in joined files; remove it"
    } else {
        return Ok(());
    };
    Err(refusal(number, fault))
}

/// Returns the error for a line that cannot be decoded.
pub fn invalid_bytes(number: usize) -> io::Error {
    refusal(number, "has bytes that are not UTF-8; save the file as UTF-8")
}

/// Returns the error for a line. `fault` continues the sentence.
pub fn refusal(number: usize, fault: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("line {number} {fault}"))
}

/// Returns whether an editor shows a character as itself or as a blank.
pub fn is_visible(character: char) -> bool {
    // The joiners and selectors change the shape of the letter or the emoji before them.
    let shapes_neighbour = matches!(character, '\u{200c}' | '\u{200d}' | '\u{fe00}'..='\u{fe0f}');
    let has_no_width = DefaultIgnorableCodePoint::for_char(character) && !shapes_neighbour;
    let is_damaged = character == char::REPLACEMENT_CHARACTER;
    character.is_whitespace() || !(character.is_control() || has_no_width || is_damaged)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn utf16(text: &str, split: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(split).collect()
    }

    #[test]
    fn a_byte_order_mark_chooses_the_encoding_and_is_no_part_of_the_text() {
        let text = "a = č上😀\r\n# \u{fffd}\n";
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.into(),
            marked.clone().into_bytes(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).unwrap(), text, "{bytes:?}");
        }
    }

    #[test]
    fn a_file_in_any_other_form_is_refused_with_its_line_and_cause() {
        for (bytes, wanted) in [
            (utf16("meta_dir = /ä", u16::to_le_bytes), "line 1 has a NUL, as in UTF-16"),
            (utf16("meta_dir = /m", u16::to_be_bytes), "line 1 has a NUL, as in UTF-16"),
            (b"\xff\xfe\0\0a\0\0\0".into(), "line 1 has a NUL"),
            (b"\xff\xfea\0\n\0b".into(), "line 2 has bytes"),
            (b"\xff\xfe\0\xd8a\0".into(), "line 1 has bytes"),
            (b"a = 1\n# gr\xf6\xdfe".into(), "line 2 has bytes"),
            (b"# ours\rmeta_dir = /m\r".into(), "line 1 has a CR"),
            (b"a = 1\n# ours\rmeta_dir = /m\n".into(), "line 2 has a CR"),
            (b"secret\r".into(), "line 1 has a CR"),
            (b"secret\r\r\n".into(), "line 1 has a CR"),
            ("\u{feff}\u{feff}secret".into(), "line 1 has a byte order mark"),
            ("\u{feff}a = 1\n\u{feff}b = 2".into(), "line 2 has a byte order mark"),
        ] {
            let error = decode(&bytes).unwrap_err().to_string();
            assert!(error.starts_with(wanted), "{bytes:?}: {error}");
        }
    }

    #[test]
    fn letters_of_any_script_are_visible_and_signs_without_a_shape_are_not() {
        assert!("a\\'\" \t\u{a0}\u{3000}e\u{301}ßहिंदी上😀€’".chars().all(is_visible));
        assert!(!"\0\u{1a}\u{7f}\u{ad}\u{200b}\u{200e}\u{2060}\u{fffd}".chars().any(is_visible));
        assert!(!"\u{3164}\u{180e}\u{61c}\u{e0041}".chars().any(is_visible));
    }
}
