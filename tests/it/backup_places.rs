//! Backups go through pipes and object stores.

use std::fs;
use std::process::{Command, Stdio};

use quorate_tests::lake::{BUCKET, Python, S3};
use quorate_tests::{Cluster, Ended, Frontend, binary};

/// Returns the command that runs a script, in which `$Q` is the program. The script has only these
/// variables of stores, and knows the frontend from `QUORATE_ENDPOINTS`.
pub fn script(frontend: &Frontend, variables: &[(String, String)], text: &str) -> Command {
    let mut command = Command::new("bash");
    command.args(["-e", "-o", "pipefail", "-c", text]).env_clear();
    command
        .env("PATH", "/usr/bin:/bin")
        .env("Q", binary())
        .env("QUORATE_ENDPOINTS", frontend.rpc());
    command.env(quorate::compile_cache::COMPILED_MODULES, quorate_tests::compiled_modules());
    command.envs(variables.iter().cloned());
    command
}

/// Returns the arguments that restore a backup for a frontend.
pub fn restoring(target: &Frontend) -> String {
    let (folder, port) = (target.meta_dir(), target.edit_log_port());
    format!("--host 127.0.0.1 --edit-log-port {port} --meta-dir '{}'", folder.display())
}

#[test]
fn a_backup_goes_through_pipes_and_a_cut_pipe_is_a_failure() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let frontend = &cluster.frontends[0];
    let run = |text: &str| Ended::of(script(frontend, &[], text).current_dir(dir.path()));
    frontend.mariadb().ok("CREATE DATABASE piped");
    for name in ["-", "/dev/stdout"] {
        run(&format!("$Q snapshot save {name} | $Q snapshot verify -")).expect(0, &["is intact"]);
    }
    run("mkfifo fifo; $Q snapshot save fifo & $Q snapshot verify fifo; wait $!; rm fifo")
        .expect(0, &["fifo is intact"]);
    assert_eq!(fs::read_dir(dir.path()).expect("the folder exists").count(), 0);

    let (reader, writer) = std::io::pipe().expect("a test may create pipes");
    drop(reader);
    let mut cut = script(frontend, &[], "$Q snapshot save -");
    Ended::of(cut.stdout(Stdio::from(writer))).expect(1, &["the backup is incomplete"]);

    let mut restored = Frontend::new(&dir.path().join("fe1"), None, None);
    let restore = format!("$Q snapshot restore - {}", restoring(&restored));
    run(&format!("$Q snapshot save /dev/stdout > whole; head -c -1 whole | {restore}"))
        .expect(2, &["standard input is damaged", "cut off"]);
    run(&format!("cat whole | {restore}")).expect(0, &["epoch 2"]);
    restored.start_and_wait();
    assert_eq!(restored.mariadb().databases("piped").len(), 1);
}

#[test]
fn inspect_shows_the_time_of_the_backup_and_not_that_of_its_snapshot() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let taken = || {
        let text = "$Q snapshot save - | $Q snapshot inspect -";
        let ended = Ended::of(script(&cluster.frontends[0], &[], text).current_dir(dir.path()));
        let shown = ended.expect(0, &[]);
        ["taken", "snapshot built"]
            .map(|name| shown.lines().find(|line| line.starts_with(name)).map(str::to_owned))
    };
    let [first, built] = taken();
    quorate_tests::eventually("a later backup of the same snapshot has a later time", || {
        let [later, same] = taken();
        (later > first && same == built).then_some(())
    });
}

#[test]
fn a_backup_in_a_bucket_is_restored_and_never_replaced() {
    let (server, cluster, dir) = (S3::start(&Python::new()), Cluster::start(1), crate::folder());
    let frontend = &cluster.frontends[0];
    let run = |text: &str| Ended::of(&mut script(frontend, &server.environment(), text));
    frontend.mariadb().ok("CREATE DATABASE stored");
    let folder = format!("s3://{BUCKET}/saved");
    let save = format!("$Q snapshot save {folder}/one.qbk");
    run(&format!("$Q snapshot verify {folder}")).expect(2, &["neither a backup nor a location"]);
    run(&save).expect(0, &["can be restored"]);
    run(&save).expect(2, &["exists"]);
    run(&format!("$Q snapshot save {folder}/")).expect(2, &["add a file name"]);
    run("$Q snapshot save s3://missing/one.qbk").expect(1, &["cannot write s3://missing/one.qbk"]);

    let mut restored = Frontend::new(&dir.path().join("fe1"), None, None);
    run(&format!("$Q snapshot restore {folder} {}", restoring(&restored)))
        .expect(0, &[&format!("is {folder}/one.qbk")]);
    restored.start_and_wait();
    assert_eq!(restored.mariadb().databases("stored").len(), 1);
}

#[tokio::test]
async fn a_large_file_is_sent_in_parts_and_has_no_name_before_its_end() {
    use quorate::documents::{Location, PART_BYTES, Stores};

    let server = S3::start(&Python::new());
    let stores = Stores::new(server.environment().into_iter(), None);
    let file = Location::parse(&format!("s3://{BUCKET}/large")).expect("the URL is valid");
    let mut uploads = Vec::new();
    for byte in [1, 2] {
        let mut upload = stores.upload(&file).await.expect("the keys are valid");
        upload.write(&vec![byte; PART_BYTES + 3]).await.expect("the store works");
        uploads.push(upload);
    }
    assert_eq!(stores.length(&file).await, Ok(None));
    assert_eq!(uploads[0].finish().await, Ok(()));
    assert!(uploads[1].finish().await.is_err());
    assert_eq!(uploads[1].abort().await, Ok(()));
    let end = PART_BYTES as u64 + 3;
    assert_eq!(stores.length(&file).await, Ok(Some(end)));
    assert_eq!(stores.range(&file, end - 4..end).await.expect("the file exists")[..], [1; 4]);
}
