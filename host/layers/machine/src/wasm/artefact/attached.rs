//! Artefacts at the end of the program's own file, so that a first start compiles nothing.
//!
//! The loader of the operating system ignores them, and `strip` removes them. They are as
//! trustworthy as the program. Each is followed by its file name, both lengths and [`MARK`], so
//! they are read from the end.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;

const MARK: [u8; 8] = *b"QRATTACH";
/// The lengths of artefact and name, and the mark.
const TAIL_BYTES: usize = 24;

/// Appends an artefact to a program.
pub(super) fn append(program: &mut File, name: &OsStr, artefact: &[u8]) -> io::Result<()> {
    let name = name.as_encoded_bytes();
    let lengths = [artefact, name].map(|bytes| (bytes.len() as u64).to_le_bytes());
    [artefact, name, &lengths[0], &lengths[1], &MARK]
        .into_iter()
        .try_for_each(|bytes| program.write_all(bytes))
}

/// Returns the last artefact whose file name ends with `name`.
///
/// # Errors
/// Fails with [`io::ErrorKind::NotFound`] if the program has none.
pub(super) fn find(program: &File, name: &OsStr) -> io::Result<Vec<u8>> {
    let before = |end: u64, length: u64| end.checked_sub(length).ok_or(io::ErrorKind::NotFound);
    let read = |start: u64, end: u64| {
        let mut bytes = vec![0; usize::try_from(end - start).map_err(io::Error::other)?];
        program.read_exact_at(&mut bytes, start).map(|()| bytes)
    };
    let mut end = program.metadata()?.len();
    loop {
        let tail_start = before(end, TAIL_BYTES as u64)?;
        let tail = read(tail_start, end)?;
        let ([artefact_bytes, name_bytes, MARK], []) = tail.as_chunks() else {
            return Err(io::ErrorKind::NotFound.into());
        };
        let name_start = before(tail_start, u64::from_le_bytes(*name_bytes))?;
        end = before(name_start, u64::from_le_bytes(*artefact_bytes))?;
        if read(name_start, tail_start)?.ends_with(name.as_encoded_bytes()) {
            return read(end, name_start);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn program_with(artefacts: &[(&str, &[u8])]) -> File {
        let mut program = tempfile::tempfile().unwrap();
        program.write_all(&[7; 100]).unwrap();
        for (name, artefact) in artefacts {
            append(&mut program, name.as_ref(), artefact).unwrap();
        }
        program
    }

    fn found(program: &File, name: &str) -> Result<Vec<u8>, io::ErrorKind> {
        find(program, name.as_ref()).map_err(|error| error.kind())
    }

    #[test]
    fn each_artefact_is_found_by_its_name() {
        let program = program_with(&[("apply", b"counts fuel"), ("read", b"has a deadline")]);
        assert_eq!(found(&program, "apply").unwrap(), b"counts fuel");
        assert_eq!(found(&program, "read").unwrap(), b"has a deadline");
        assert_eq!(found(&program, "ply").unwrap(), b"counts fuel");
        assert_eq!(found(&program, "other"), Err(io::ErrorKind::NotFound));
    }

    #[test]
    fn a_program_that_is_cut_or_names_too_many_bytes_has_none() {
        let program = program_with(&[("apply", b"counts fuel")]);
        let length = program.metadata().unwrap().len();
        program.write_all_at(&u64::MAX.to_le_bytes(), length - TAIL_BYTES as u64).unwrap();
        assert_eq!(found(&program, "apply"), Err(io::ErrorKind::NotFound));
        for kept in [length - 1, 100, 3] {
            program.set_len(kept).unwrap();
            assert_eq!(found(&program, "apply"), Err(io::ErrorKind::NotFound));
        }
    }
}
