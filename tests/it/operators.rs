//! Settings, limits and scripts as operators bring them, with the whole program.

use std::fs::File;
use std::process::Command;

use quorate::config::{KEYS, Kind};
use quorate_tests::{Cluster, Ended, Frontend, binary};

const MARK: &str = "Zq7MarkedSecret4Xw9Kp2Vn";
/// Nobody listens here.
const CLOSED: &str = "http://127.0.0.1:1";

/// Runs `doctor` with the settings of a frontend and nothing of this environment.
fn doctor(frontend: &Frontend, variables: &[(&str, &str)], more: &[&str]) -> String {
    let mut command = Command::new(binary());
    command.env_clear().env("AWS_EC2_METADATA_DISABLED", "true").envs(variables.iter().copied());
    let ended = Ended::of(command.arg("doctor").args(frontend.setting_arguments()).args(more));
    ended.out + &ended.err
}

#[test]
fn no_output_quotes_a_secret_that_is_in_the_wrong_place() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, None);
    let key = format!(r#"{{"private_key": "-----BEGIN PRIVATE KEY-----\\n{MARK}"}}"#);
    let url = format!("s3://id:{MARK}@bucket/a");
    let mut output = Vec::new();
    // The name of a host would be looked up.
    let is_host = |name| ["frontend_address", "initial_members"].contains(&name);
    for one in KEYS.iter().filter(|one| !is_host(one.name)) {
        let mut forms = vec![key.as_str()];
        forms.extend((one.kind == Kind::Text && one.name.ends_with("_file")).then_some(MARK));
        forms.extend(one.name.ends_with("_location").then_some(url.as_str()));
        for form in forms {
            output.push(doctor(&frontend, &[], &["--set", &format!("{}={form}", one.name)]));
        }
    }
    assert!(output.concat().contains("backup_location has a password"));

    let google = [("GOOGLE_SERVICE_ACCOUNT", key.as_str()), ("GOOGLE_BASE_URL", CLOSED)];
    output.push(doctor(&frontend, &google, &["--warehouse", "gs://b/lake"]));
    google.iter().for_each(|(name, value)| frontend.set_environment(name, value));
    frontend.start_and_wait();
    let create = "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
                  'iceberg.catalog.warehouse' = 'gs://b/lake')";
    let answer = frontend.mariadb().error(create, "ERROR");
    output.push(answer.clone());

    frontend.stop();
    for name in ["root_password_file", "storage_keys_file", "engine_keys_file"] {
        frontend.configure(name, MARK);
    }
    frontend.start();
    frontend.expect_end(2, &["root has no password"]);
    // A frontend with data starts although the other files are missing.
    frontend.configure("root_password_file", "");
    frontend.start_and_wait();
    output.push(frontend.mariadb().error(create, "storage_keys_file"));
    output.push(frontend.mariadb().ok("ADMIN SHOW FRONTEND CONFIG").text);
    frontend.stop();
    output.push(frontend.log());

    let lines = output.iter().flat_map(|text| text.lines());
    assert_eq!(Vec::from_iter(lines.filter(|line| line.contains(MARK))), [""; 0]);
    for text in [answer, frontend.log()] {
        assert!(text.contains("GOOGLE_SERVICE_ACCOUNT_KEY"), "{text}");
    }
}

#[test]
fn a_limit_of_the_address_space_is_named_with_a_size_that_is_enough() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, None);
    let limit = |gib: u64| vec!["prlimit".to_owned(), format!("--as={}", gib << 30)];
    frontend.wrapper = limit(32);
    frontend.start();
    frontend.expect_end(1, &["465 GiB of address space", "ulimit -v"]);
    frontend.wrapper = limit(465);
    frontend.start_and_wait();
}

#[test]
fn sql_runs_all_of_a_script_for_mysql_or_nothing() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let (frontend, script) = (&cluster.frontends[0], dir.path().join("script.sql"));
    let run = |text: &str| {
        std::fs::write(&script, text).expect("there is room for a file");
        let mut command = Command::new(binary());
        command.args(["sql", "--endpoints", &frontend.rpc()]);
        let ended = command.stdin(File::open(&script).expect("the file exists")).output();
        let ended = ended.expect("the program starts");
        (ended.status.success(), String::from_utf8_lossy(&ended.stderr).into_owned())
    };
    let client = frontend.mariadb();
    client.load(include_str!("dump.sql"));
    let dump = client.dump(&["--all-databases"]);
    for options in [&[][..], &["--routines", "--events", "--no-autocommit"], &["--compact"]] {
        let script = client.dump(&[&["--all-databases"], options].concat());
        client.ok("DROP DATABASE shop FORCE; DROP DATABASE reports FORCE");
        let (is_done, errors) = run(&script);
        assert!(is_done, "{options:?}: {errors}");
        assert_eq!(client.dump(&["--all-databases"]), dump);
    }
    assert_eq!(run("use shop\nwarnings\nDELIMITER //\nDESC orders//\n"), (true, String::new()));
    for end in ["source other.sql", "SET @a = 1; SELECT @a;"] {
        let (is_done, errors) = run(&format!("CREATE DATABASE early;\n{end}"));
        assert!(!is_done && errors.contains("needs a MySQL client"), "{errors}");
        assert_eq!(client.databases("early"), [""; 0]);
    }
}
