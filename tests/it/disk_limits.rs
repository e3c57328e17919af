//! All that a frontend writes fits a small disk: its logs, and what a fast client leaves behind.
//! A disk may have a quota, or lack `fallocate`.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use quorate_tests::disk::Disk;
use quorate_tests::sim::Dice;
use quorate_tests::{Ended, Frontend, eventually, modules};

const MIB: u64 = 1 << 20;

/// Returns 200 kB that do not compress well.
fn large_value() -> String {
    let dice = Dice::new(1);
    (0..200_000).map(|_| char::from(dice.within(&(48..=122)) as u8)).collect()
}

fn btrfs(arguments: &str, path: &Path) {
    Ended::of(Command::new("btrfs").args(arguments.split(' ')).arg(path)).expect(0, &[]);
}

/// Starts a frontend on btrfs of 3 GiB, of which the quota group `group` allows it 1 GiB.
fn start_with_quota(dir: &Path, group: &str) -> (Frontend, Disk) {
    let mut frontend = Frontend::new(dir, None, Some(modules::KV));
    frontend.configure("ballast_bytes", 32 * MIB);
    let meta_dir = frontend.meta_dir();
    let disk = Disk::mount_made(&meta_dir, 3072 * MIB, &["mkfs.btrfs", "-q"]);
    fs::create_dir(meta_dir.join("lost+found")).expect("a test may create folders");
    for command in ["quota enable", "quota rescan -w", "qgroup create 1/1", "qgroup assign 0/5 1/1"]
    {
        btrfs(command, &meta_dir);
    }
    btrfs("quota rescan -w", &meta_dir);
    btrfs(&format!("qgroup limit 1G {group}"), &meta_dir);
    frontend.start_and_wait();
    (frontend, disk)
}

/// Checks that a frontend refuses writes while another file takes most of its quota.
fn refuses_and_lives(group: &str, cause: &str) {
    let dir = crate::folder();
    let (mut frontend, disk) = start_with_quota(dir.path(), group);
    let value = large_value();
    disk.leave(disk.free() - 850 * MIB);
    let mut number = 0;
    let refusal = eventually("a write is refused", || {
        number += 1;
        let (status, answer) = frontend.ask("PUT", &format!("/pairs/{number}"), &value);
        (status != 204).then_some(answer)
    });
    assert!(refusal.contains("nothing was changed") && refusal.contains(cause), "{refusal}");
    frontend.mariadb().error("PUT one more", "ERROR 1021");

    disk.clear();
    eventually("writes are accepted again", || frontend.mariadb().run("PUT one more").ok());
    assert!(frontend.runs());
}

#[test]
fn the_quota_of_a_subvolume_counts_as_its_free_space() {
    refuses_and_lives("0/5", "within the quota of btrfs");
}

#[test]
fn a_quota_that_cannot_be_read_is_found_before_it_ends_the_frontend() {
    refuses_and_lives("1/1", "probably a quota");
}

#[test]
fn the_reserved_file_is_written_on_a_file_system_without_fallocate() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, Some(modules::KV));
    frontend.configure("ballast_bytes", 8 * MIB);
    let _disk = Disk::mount_made(&frontend.meta_dir(), 320 * MIB, &["mkfs.ext3", "-q"]);
    frontend.start_and_wait();
    let ballast = fs::metadata(frontend.meta_dir().join("ballast")).expect("the file exists");
    assert!(ballast.blocks() * 512 >= 8 * MIB);
    assert_eq!(frontend.log().matches("reserved file").count(), 1, "{}", frontend.log());
}

#[test]
fn log_files_stay_within_their_share_and_a_refusal_names_them() {
    let dir = crate::folder();
    let disk = Disk::mount(&dir.path().join("disk"), 512 * MIB);
    let logs = dir.path().join("disk/logs");
    let mut frontend = Frontend::new(&dir.path().join("disk/fe"), None, Some(modules::KV));
    frontend.configure("sys_log_dir", logs.display());
    frontend.configure("log_arguments", true);
    frontend.start_and_wait();

    let client = frontend.mariadb();
    let mut connection = client.open();
    let read = format!("SELECT length('{}')", "x".repeat(100_000));
    for _ in 0..400 {
        connection.run(&read);
    }
    eventually("the audit log has rotated", || logs.join("fe.audit.log.8").exists().then_some(()));
    let files = fs::read_dir(&logs).expect("the folder exists").flatten();
    let bytes: u64 = files.filter_map(|file| Some(file.metadata().ok()?.len())).sum();
    assert!(bytes <= 512 * MIB / 16, "{bytes}");

    disk.leave(64 * MIB);
    let error = eventually("writes are refused", || client.run("PUT one more").err());
    assert!(error.contains("MiB in the log files of sys_log_dir"), "{error}");
}

#[test]
fn clients_that_overwrite_a_large_value_are_slowed_down_and_never_refused() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, Some(modules::KV));
    let _disk = Disk::mount(&frontend.meta_dir(), 600 * MIB);
    frontend.start_and_wait();
    let value = large_value();
    let overwrite = || {
        for _ in 0..250 {
            let (status, answer) = frontend.ask("PUT", "/pairs/one", &value);
            assert_eq!(status, 204, "{answer}");
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(overwrite);
        }
    });
    assert!(!frontend.log().contains("writes are refused"), "{}", frontend.log());
}
