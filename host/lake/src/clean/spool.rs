//! A list of files that may be longer than the memory.

use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Seek, Write};

use anyhow::Context;

use crate::{Listed, Place};

/// Files in a temporary file, one in each line.
pub struct Spool(BufWriter<File>);

impl Spool {
    pub fn new() -> anyhow::Result<Self> {
        Ok(Self(BufWriter::new(tempfile::tempfile()?)))
    }

    pub fn push(&mut self, file: &Listed) -> anyhow::Result<()> {
        // A place contains no line break.
        let Listed { place, bytes, created_us } = file;
        Ok(writeln!(self.0, "{bytes} {created_us} {place}")?)
    }

    /// Returns the files in their order.
    pub fn read(self) -> anyhow::Result<impl Iterator<Item = anyhow::Result<Listed>>> {
        let mut file = self.0.into_inner()?;
        file.rewind()?;
        Ok(BufReader::new(file).lines().map(|line| parse(&line?).context("the list is damaged")))
    }
}

fn parse(line: &str) -> Option<Listed> {
    let mut parts = line.splitn(3, ' ');
    let (bytes, created_us) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    let place = Place::parse(parts.next()?).ok()?;
    Some(Listed { place, bytes, created_us })
}
