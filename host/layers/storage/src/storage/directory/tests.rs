#![allow(clippy::unwrap_used)]

use super::*;

fn names(path: &Path) -> Vec<String> {
    crate::storage::folder::names(path).unwrap()
}

/// Creates a data directory.
fn opened() -> (tempfile::TempDir, DataDirectory) {
    let dir = tempfile::tempdir().unwrap();
    let open = DataDirectory::open(dir.path()).unwrap();
    (dir, open)
}

fn identity() -> Identity {
    Identity {
        cluster: ClusterId(77),
        generation: Generation(2),
        node: NodeId(5),
        kind: FrontendKind::Observer,
    }
}

#[test]
fn a_directory_in_use_is_refused_with_the_users_process_id() {
    let (dir, open) = opened();
    let error = DataDirectory::open(dir.path()).unwrap_err();
    assert!(matches!(&error, DirectoryError::InUse { .. }));
    assert!(error.to_string().contains(&format!("process {}", std::process::id())), "{error}");
    drop(open);
    DataDirectory::open(dir.path()).unwrap();
}

#[test]
fn the_user_of_a_directory_is_known_while_it_is_open_and_no_longer() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(DataDirectory::user(&dir.path().join("absent")).unwrap(), None);
    let open = DataDirectory::open(dir.path()).unwrap();
    assert_eq!(DataDirectory::user(dir.path()).unwrap(), Some(std::process::id()));
    drop(open);
    assert_eq!(DataDirectory::user(dir.path()).unwrap(), None, "this process lives, the lock not");
    fs::write(dir.path().join("lock"), "garbage").unwrap();
    assert_eq!(DataDirectory::user(dir.path()).unwrap(), None);
}

#[test]
fn a_directory_that_became_nobodys_is_given_up_without_a_trace() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a/b");
    DataDirectory::open(&path).unwrap().abandon();
    assert_eq!(names(dir.path()), [""; 0]);

    let mine = DataDirectory::open(&path).unwrap();
    mine.set_identity(&identity()).unwrap();
    mine.abandon();
    assert_eq!(DataDirectory::open(&path).unwrap().identity().unwrap(), Some(identity()));

    let mounted = dir.path().join("mounted");
    fs::create_dir(&mounted).unwrap();
    fs::create_dir(mounted.join("lost+found")).unwrap();
    DataDirectory::open(&mounted).unwrap().abandon();
    assert_eq!(names(&mounted), ["lost+found"]);
}

#[test]
fn a_pid_file_names_its_process_and_refuses_another() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("run");
    let file = PidFile::write(&folder).unwrap();
    let text = fs::read_to_string(folder.join("fe.pid")).unwrap();
    assert_eq!(text, format!("{}\n", std::process::id()));
    let error = PidFile::write(&folder).unwrap_err().to_string();
    let expected = format!("stop the frontend that uses it (process {})", std::process::id());
    assert!(error.contains(&expected), "{error}");
    drop(file);
    assert_eq!(names(&folder), [""; 0]);
}

#[test]
fn a_foreign_directory_is_refused_and_left_as_it_was() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("thesis.tex"), "years of work").unwrap();
    let error = DataDirectory::open(dir.path()).unwrap_err();
    assert!(matches!(&error, DirectoryError::Foreign { found, .. } if found == "thesis.tex"));
    assert_eq!(names(dir.path()), ["thesis.tex"]);
    // A folder `log` that contains files of another program is foreign too.
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("log")).unwrap();
    fs::write(dir.path().join("log/messages"), "").unwrap();
    assert!(matches!(DataDirectory::open(dir.path()), Err(DirectoryError::Foreign { .. })));
}

#[test]
fn compiled_modules_may_be_there_before_the_first_start() {
    let dir = tempfile::tempdir().unwrap();
    let modules = dir.path().join("modules");
    fs::create_dir(&modules).unwrap();
    fs::write(modules.join("0a-0b.module"), "").unwrap();
    fs::write(modules.join("0a-0b.functions"), "").unwrap();
    let opened = DataDirectory::open(dir.path()).unwrap();
    assert_eq!(names(&opened.modules()), ["0a-0b.functions", "0a-0b.module"]);
}

#[test]
fn what_a_crash_in_open_leaves_is_no_obstacle() {
    let (dir, open) = opened();
    drop(open);
    fs::rename(dir.path().join("format"), dir.path().join("format.new")).unwrap();
    fs::create_dir(dir.path().join("lost+found")).unwrap();
    DataDirectory::open(dir.path()).unwrap();
    assert_eq!(
        names(dir.path()),
        ["format", "lock", "log", "lost+found", "modules", "snapshots", "state"]
    );
}

#[test]
fn other_formats_are_refused_by_name() {
    let (dir, open) = opened();
    drop(open);
    for format in [0, 3] {
        let lines = Lines::new([("format", format.to_string())]);
        fs::write(dir.path().join("format"), lines.to_string()).unwrap();
        let other = DataDirectory::open(dir.path()).unwrap_err();
        assert!(matches!(other, DirectoryError::OtherFormat { found, .. } if found == format));
        assert!(other.to_string().contains("start the version that wrote it"), "{other}");
    }
    fs::write(dir.path().join("format"), "format=1\n").unwrap();
    assert!(matches!(DataDirectory::open(dir.path()), Err(DirectoryError::Damaged { .. })));
}

#[test]
fn no_loss_of_files_makes_a_directory_look_like_an_earlier_one() {
    let (dir, open) = opened();
    drop(open);
    // There is no fence, and somebody has copied the files of a snapshot into `state`.
    fs::write(dir.path().join("state/CURRENT"), "").unwrap();
    drop(DataDirectory::open(dir.path()).unwrap());
    fs::write(dir.path().join("log/fence"), "").unwrap();
    assert!(matches!(DataDirectory::open(dir.path()), Err(DirectoryError::Earlier(_))));
}

#[test]
fn a_failed_creation_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("file"), "").unwrap();
    let error = DataDirectory::open(&dir.path().join("file/data")).unwrap_err();
    assert!(matches!(&error, DirectoryError::Unwritable { .. }), "{error}");
    assert!(error.to_string().contains("file/data"), "{error}");
    assert_eq!(names(dir.path()), ["file"]);
    let error = DataDirectory::open(Path::new("/proc/quorate/data")).unwrap_err();
    assert!(matches!(error, DirectoryError::Unwritable { .. }));
}

#[test]
fn absent_directories_are_created_with_their_parents() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a/b");
    let open = DataDirectory::open(&path).unwrap();
    assert_eq!(names(&path), ["format", "lock", "log", "modules", "snapshots", "state"]);
    assert_eq!((open.log(), open.state()), (path.join("log"), path.join("state")));
}

#[test]
fn an_identity_is_kept_and_readable() {
    let (dir, open) = opened();
    assert_eq!(open.identity().unwrap(), None);
    open.set_identity(&Identity { generation: Generation(1), ..identity() }).unwrap();
    open.set_identity(&identity()).unwrap();
    drop(open);
    let open = DataDirectory::open(dir.path()).unwrap();
    assert_eq!(open.identity().unwrap(), Some(identity()));
    let text = fs::read_to_string(dir.path().join("identity")).unwrap();
    for line in ["cluster=77\n", "generation=2\n", "node=5\n", "kind=OBSERVER\n", "checksum="] {
        assert!(text.contains(line), "{line} in {text}");
    }
}

#[test]
fn an_edited_or_cut_identity_is_refused() {
    let (dir, open) = opened();
    open.set_identity(&identity()).unwrap();
    let path = dir.path().join("identity");
    let text = fs::read_to_string(&path).unwrap();
    for length in 0..text.trim_end().len() {
        fs::write(&path, &text[..length]).unwrap();
        assert!(open.identity().is_err(), "cut to {length} bytes");
    }
    fs::write(&path, text.replace("node=5", "node=6")).unwrap();
    let error = open.identity().unwrap_err().to_string();
    assert!(error.contains("identity") && error.contains("checksum"), "{error}");
    // The checksum is valid, but values are missing.
    fs::write(&path, Lines::new([("node", "5".into())]).to_string()).unwrap();
    assert!(matches!(open.identity(), Err(DirectoryError::Damaged { .. })));
}

#[test]
fn an_identity_without_log_and_fence_is_refused() {
    let (dir, open) = opened();
    open.set_identity(&identity()).unwrap();
    fs::remove_file(dir.path().join("fence")).unwrap();
    let error = open.identity().unwrap_err().to_string();
    assert!(error.contains("log is damaged") && error.contains("drop the frontend"), "{error}");
    // An operator may remove a damaged fence file if the log is complete.
    fs::create_dir(open.log().join("db")).unwrap();
    fs::write(open.log().join("db/CURRENT"), "").unwrap();
    assert_eq!(open.identity().unwrap(), Some(identity()));
}

#[test]
fn a_log_without_identity_is_refused_and_kept() {
    let (dir, open) = opened();
    open.set_identity(&identity()).unwrap();
    fs::create_dir(open.log().join("db")).unwrap();
    // Its rows make it a log, even if its other files are gone.
    fs::write(open.log().join("db/000004.log"), "").unwrap();
    fs::remove_file(dir.path().join("identity")).unwrap();
    let error = open.identity().unwrap_err().to_string();
    assert!(error.contains("identity is damaged: it is missing"), "{error}");
    let before = names(dir.path());
    open.abandon();
    assert_eq!(names(dir.path()), before);
}

#[test]
fn a_directory_asks_with_the_number_that_it_drew_first() {
    let (dir, open) = opened();
    assert_eq!(open.join_nonce(u64::MAX).unwrap(), u64::MAX);
    assert_eq!(open.join_nonce(7).unwrap(), u64::MAX);
    drop(open);
    // A process that was killed before it had an identity leaves this.
    fs::write(dir.path().join("entrant.new"), "cut").unwrap();
    let open = DataDirectory::open(dir.path()).unwrap();
    assert_eq!(open.identity().unwrap(), None);
    assert_eq!(open.join_nonce(8).unwrap(), u64::MAX);
    open.abandon();
    assert_eq!(names(dir.path()), [""; 0]);
}

#[test]
fn a_damaged_number_is_refused_and_not_drawn_anew() {
    let (dir, open) = opened();
    open.join_nonce(1234).unwrap();
    let path = dir.path().join("entrant");
    fs::write(&path, "entrant=12").unwrap();
    assert!(matches!(open.join_nonce(5), Err(DirectoryError::Damaged { .. })));
    for (key, value) in [("entrant", "garbage"), ("entrant", "-1"), ("other", "1")] {
        fs::write(&path, Lines::new([(key, value.to_owned())]).to_string()).unwrap();
        let error = open.join_nonce(5).unwrap_err().to_string();
        assert!(error.contains("entrant") && error.contains("number"), "{error}");
    }
    fs::remove_file(&path).unwrap();
    fs::create_dir(&path).unwrap();
    assert!(matches!(open.join_nonce(5), Err(DirectoryError::Unreadable { .. })));
}

#[test]
fn other_users_of_the_machine_have_no_access() {
    let dir = tempfile::tempdir().unwrap();
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let new = dir.path().join("data/meta");
    drop(DataDirectory::open(&new).unwrap());
    assert_eq!((mode(&new), mode(new.parent().unwrap())), (0o700, 0o700));
    // The group of the folder may belong to a tool for backups.
    fs::set_permissions(&new, fs::Permissions::from_mode(0o755)).unwrap();
    drop(DataDirectory::open(&new).unwrap());
    assert_eq!(mode(&new), 0o750);
}
