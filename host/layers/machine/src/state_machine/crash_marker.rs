//! A file by which a start learns that a command has ended the process.
//!
//! A write before each command would slow down all of them. So only the entries that a start finds
//! in the log, and a few more, are applied with the marker. The first crash at an entry leaves no
//! trace. The next two starts meet the entry again, and leave the position of a command in the
//! file, also during the commit. The start after them waits before that entry. The commands may
//! differ, because memory does not run out at the same one each time.
//!
//! The file is not synced: it must outlast the process, and not the machine.

use std::fs::File;
use std::io::{self, Read};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::Path;

use parking_lot::Mutex;
use quorate_wire::{Codec, Reader, codec};

use crate::types::Lsn;
use crate::types::abort::CommandPosition;

/// The number of marked crashes at one entry after which a start waits.
const CRASHES_MAX: u32 = 2;
/// The number of entries after the end of the log that are still applied with the marker. A crash
/// can take the newest entries with it.
const FURTHER_ENTRIES: u64 = 1024;
/// The number of entries that can share a commit with a marked one.
const RUN_ENTRIES_MAX: u64 = 1024;
/// The size of the file. It never changes, so a full disk cannot refuse a write.
const FILE_BYTES: usize = 64;

/// An attempt to run a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Attempt {
    pub command: CommandPosition,
    /// The number of aborts that its entry had. After a further one, the entry is worth a new try.
    pub aborts: u32,
}
codec!(struct Attempt { command, aborts });

impl Attempt {
    /// Returns whether an entry with so many aborts would make the same attempt.
    pub fn is_repeated_by(self, lsn: Lsn, aborts: u32) -> bool {
        self.command.lsn == lsn && aborts <= self.aborts
    }
}

/// The content of the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Marks {
    running: Option<Attempt>,
    /// The attempt during which earlier processes ended, and their number.
    suspect: Option<Attempt>,
    crashes: u32,
}
codec!(struct Marks { running, suspect, crashes });

/// The open file.
pub struct CrashMarker {
    file: File,
    marks: Mutex<Marks>,
    /// The last entry that is applied with the marker.
    last_marked: Lsn,
}

impl CrashMarker {
    /// The name of the file in a data directory.
    pub const FILE_NAME: &str = "applying";

    /// Opens or creates the file, and counts the crash that it shows. `last_logged` is the end of
    /// the log.
    ///
    /// # Errors
    /// If the file cannot be read or written.
    pub fn open(path: &Path, last_logged: Lsn) -> io::Result<Self> {
        let mut file =
            File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        let mut content = Vec::new();
        file.read_to_end(&mut content)?;

        // A new or damaged file shows no crash.
        let mut marks = Marks::decode(&mut Reader::new(&content)).unwrap_or_default();
        if let Some(interrupted) = marks.running.take() {
            let Attempt { command, aborts } = interrupted;
            let is_same = |suspect: Attempt| suspect.is_repeated_by(command.lsn, aborts);
            let earlier = if marks.suspect.is_some_and(is_same) { marks.crashes } else { 0 };
            (marks.suspect, marks.crashes) = (Some(interrupted), earlier.saturating_add(1));
        }
        write(&file, &marks)?;

        let last_marked = Lsn(last_logged.0.saturating_add(FURTHER_ENTRIES));
        Ok(Self { file, marks: Mutex::new(marks), last_marked })
    }

    /// Returns the attempt that must not be made again.
    pub(super) fn fatal_attempt(&self) -> Option<Attempt> {
        let marks = self.marks.lock();
        if marks.crashes >= CRASHES_MAX { marks.suspect } else { None }
    }

    /// Returns the entries of which one may have ended the last process: the marked one, and those
    /// that were to be committed with it.
    pub(super) fn suspects(&self) -> Option<RangeInclusive<Lsn>> {
        let marked = self.marks.lock().suspect?.command.lsn;
        Some(Lsn(marked.0.saturating_sub(RUN_ENTRIES_MAX))..=marked)
    }

    /// Notes that a command begins.
    pub(super) fn begin(&self, attempt: Attempt) {
        if attempt.command.lsn <= self.last_marked {
            self.change(|marks| marks.running = Some(attempt));
        }
    }

    /// Notes that a command does not return. If the process ends meanwhile, the next one waits.
    pub(super) fn note_hang(&self, attempt: Attempt) {
        let (running, suspect) = (Some(attempt), Some(attempt));
        self.change(|marks| *marks = Marks { running, suspect, crashes: CRASHES_MAX - 1 });
    }

    /// Notes that the process has survived a run of entries, up to the command `last_begun`.
    pub(super) fn end_run(&self, last_begun: CommandPosition) {
        self.change(|marks| {
            marks.running = None;
            if marks.suspect.is_some_and(|suspect| suspect.command.lsn < last_begun.lsn) {
                (marks.suspect, marks.crashes) = (None, 0);
            }
        });
    }

    /// Lets the next start make the fatal attempt once more: an operator who restarts a waiting
    /// frontend may have removed the cause.
    pub(super) fn allow_retry(&self) {
        self.change(|marks| marks.crashes = marks.crashes.min(CRASHES_MAX - 1));
    }

    fn change(&self, change: impl FnOnce(&mut Marks)) {
        let mut marks = self.marks.lock();
        let before = *marks;
        change(&mut marks);

        // The log and the state report a disk that fails. Without the marker, applying is right
        // too.
        if *marks != before {
            let _ = write(&self.file, &marks);
        }
    }
}

fn write(file: &File, marks: &Marks) -> io::Result<()> {
    let mut content = marks.pack();
    assert!(content.len() <= FILE_BYTES, "the marks do not fit their file");
    content.resize(FILE_BYTES, 0);
    file.write_all_at(&content, 0)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn attempt(lsn: u64) -> Attempt {
        Attempt { command: CommandPosition { lsn: Lsn(lsn), index: 1 }, aborts: 0 }
    }

    #[test]
    fn only_repeated_crashes_at_one_command_make_a_start_wait() {
        let folder = tempfile::tempdir().unwrap();
        let start = || CrashMarker::open(&folder.path().join("applying"), Lsn(9)).unwrap();

        // A frontend that is killed at changing places is not poisoned.
        for lsn in [7, 8, 9] {
            let marker = start();
            assert_eq!(marker.fatal_attempt(), None);
            marker.begin(attempt(lsn));
        }

        // The entries before the command are applied again at each start.
        let marker = start();
        marker.begin(attempt(8));
        marker.end_run(attempt(8).command);
        marker.begin(attempt(9));
        assert_eq!(start().fatal_attempt(), Some(attempt(9)));
        assert_eq!(start().fatal_attempt(), Some(attempt(9)), "a kill while it waits");

        start().allow_retry();
        let marker = start();
        assert_eq!(marker.fatal_attempt(), None);
        marker.begin(attempt(9));
        assert_eq!(start().fatal_attempt(), Some(attempt(9)), "one more crash is enough");
    }

    #[test]
    fn crashes_at_different_commands_of_one_entry_count_together() {
        let folder = tempfile::tempdir().unwrap();
        let start = || CrashMarker::open(&folder.path().join("applying"), Lsn(9)).unwrap();
        let later = Attempt { command: CommandPosition { lsn: Lsn(9), index: 5 }, aborts: 0 };

        start().begin(attempt(9));
        start().begin(later);
        assert_eq!(start().fatal_attempt(), Some(later));

        start().begin(Attempt { aborts: 1, ..later });
        assert_eq!(start().fatal_attempt(), None, "an abort has changed the entry");
    }

    #[test]
    fn a_hang_counts_beyond_the_marked_entries_unless_the_command_returns() {
        let folder = tempfile::tempdir().unwrap();
        let start = || CrashMarker::open(&folder.path().join("applying"), Lsn(0)).unwrap();
        let late = attempt(FURTHER_ENTRIES + 1);

        let marker = start();
        marker.note_hang(late);
        marker.end_run(late.command);
        assert_eq!(start().fatal_attempt(), None);

        start().note_hang(late);
        assert_eq!(start().fatal_attempt(), Some(late));
    }
}
