//! Checks the disk and the clock of a frontend's machine.

use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::statfs;

use super::{Finding, Verdict, existing};
use crate::config::Config;
use crate::storage::log::DiskSpeed;
use crate::storage::space::HiddenLimit;
use crate::storage::{Space, SpaceLevel, Watermarks};

/// Number of fsyncs that are measured, unless they take longer than [`SYNC_PATIENCE`] together.
const SYNCS: u32 = 20;
const SYNC_PATIENCE: Duration = Duration::from_secs(3);
/// Mean time of an fsync above which clients notice the disk.
const SLOW_SYNC: Duration = Duration::from_millis(20);
/// File systems that are unfit for a log, by their numbers in `statfs(2)`, with the reason.
const UNFIT: [(u32, &str); 7] = [
    (0x0102_1994, "tmpfs, which loses its data at a restart"),
    (0x8584_58f6, "ramfs, which loses its data at a restart"),
    (0x794c_7630, "an overlay, which goes away with its container"),
    (0x6969, "NFS, whose locks and fsyncs depend on a server"),
    (0xff53_4d42, "SMB, whose locks and fsyncs depend on a server"),
    (0xfe53_4d42, "SMB, whose locks and fsyncs depend on a server"),
    (0x6573_5546, "FUSE, which may ignore fsyncs"),
];

pub fn check(config: &Config) -> [Finding; 4] {
    let folder = existing(&config.meta_dir);
    let made = |check: &'static str, result: io::Result<(Verdict, String)>| match result {
        Ok((verdict, text)) => verdict.of(check, text),
        Err(error) => Verdict::Skipped.of(check, format!("this user cannot find it out: {error}")),
    };
    [
        made("disk", space(config, folder)),
        made("file system", file_system(folder)),
        made("fsync", sync_time(folder)),
        made("clock", clock()),
    ]
}

fn space(config: &Config, folder: &Path) -> io::Result<(Verdict, String)> {
    let room = Space::new(folder, Watermarks::new(0)).check().map_err(io::Error::other)?;
    let (free, low) = (room.free_bytes, config.min_free_disk_bytes);
    let text = format!("{} MiB are free for meta_dir", free >> 20);
    if room.level > SpaceLevel::Ample {
        return Ok((Verdict::Failed, format!("{text}, but almost no inodes; remove files")));
    }
    if free >= low && HiddenLimit::probe(folder, low.min(free / 2)).is_some() {
        return Ok((
            Verdict::Failed,
            format!("{text}, but the disk refuses them; raise its quota"),
        ));
    }
    let verdict = match free {
        _ if free < low => Verdict::Failed,
        _ if free / 2 < low => Verdict::Warning,
        _ => return Ok((Verdict::Ok, text)),
    };
    Ok((verdict, format!("{text}, and writes are refused below {} MiB; make room", low >> 20)))
}

fn file_system(folder: &Path) -> io::Result<(Verdict, String)> {
    let kind = statfs(folder)?.f_type as u32;
    Ok(match UNFIT.into_iter().find(|(number, _)| *number == kind) {
        Some((_, name)) => (
            Verdict::Warning,
            format!("meta_dir is on {name}; put it on a volume with ext4 or XFS"),
        ),
        None => (
            Verdict::Ok,
            "meta_dir is not in memory, in an overlay or on a network share".to_owned(),
        ),
    })
}

/// Measures small appends, as the log makes them, to a file without a name.
fn sync_time(folder: &Path) -> io::Result<(Verdict, String)> {
    let mut file = tempfile::tempfile_in(folder)?;
    let (began, mut syncs) = (Instant::now(), 0_u32);
    while syncs == 0 || (syncs < SYNCS && began.elapsed() < SYNC_PATIENCE) {
        if let Err(error) = file.write_all(&[1; 4096]).and_then(|()| file.sync_data()) {
            return Ok((
                Verdict::Failed,
                format!("a write failed: {error}; repair or replace the disk"),
            ));
        }
        syncs += 1;
    }
    let mean = began.elapsed() / syncs;
    let text = format!("an fsync takes {mean:.1?} on average");
    let (verdict, effect) = match mean {
        _ if mean > DiskSpeed::SLOWEST => (Verdict::Failed, "no election timeout allows that"),
        _ if mean > SLOW_SYNC => (Verdict::Warning, "each write waits for one"),
        _ => return Ok((Verdict::Ok, text)),
    };
    Ok((verdict, format!("{text}, and {effect}; move meta_dir to a faster disk")))
}

#[expect(unsafe_code, reason = "there is no safe binding of `adjtimex`")]
fn clock() -> io::Result<(Verdict, String)> {
    // SAFETY: zeros are a valid `timex`, and ask the kernel to change nothing.
    let state = unsafe { libc::adjtimex(&mut std::mem::zeroed::<libc::timex>()) };
    match state {
        -1 => Err(io::Error::last_os_error()),
        libc::TIME_ERROR => Ok((
            Verdict::Warning,
            "the clock is not synchronised; run chrony or another NTP client".to_owned(),
        )),
        _ => Ok((Verdict::Ok, "the clock is synchronised".to_owned())),
    }
}
