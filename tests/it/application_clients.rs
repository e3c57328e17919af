//! Clients that others' tools generate from the OpenAPI document of a module, and Schemathesis.

use std::path::Path;
use std::process::Command;

use quorate_tests::{Cluster, Ended, modules, set_up};

use crate::applications::{ROOT_PASSWORD, publish, seats, user};

#[test]
fn generated_clients_call_a_module_and_schemathesis_finds_no_fault() {
    let (tools, node, dir) = (set_up("generators"), set_up("node"), crate::folder());
    let mut cluster = Cluster::start(1);
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    cluster.close(ROOT_PASSWORD);
    let frontend = &cluster.frontends[0];
    let login = user(&frontend.mariadb(), "ann");
    let document = seats(frontend).with("Authorization", &login).ask("GET", "openapi.json", "");
    std::fs::write(dir.path().join("openapi.json"), document.body.to_string()).expect("it writes");
    for name in ["client.py", "client.mts", "schemathesis.toml"] {
        let source = xtask::workspace().join("tests/clients/applications").join(name);
        std::fs::copy(source, dir.path().join(name)).expect("a test may copy files");
    }
    std::os::unix::fs::symlink(tools.join("node_modules"), dir.path().join("node_modules"))
        .expect("a test may link files");
    let url = format!("http://127.0.0.1:{}/modules/seats", frontend.rest_port());
    let run = |program: &Path, arguments: &str| {
        let mut command = Command::new(program);
        command.args(arguments.split(' ')).current_dir(dir.path()).env("PATH", tools.join("bin"));
        command.env("URL", &url).env("TOKEN", &login["Bearer ".len()..]).env("no_proxy", "*");
        Ended::of(&mut command).expect(0, &[])
    };
    let python = |name: &str| tools.join("bin").join(name);

    let generate = "generate --path openapi.json --meta none --fail-on-warning";
    run(&python("openapi-python-client"), generate);
    run(&python("python"), "client.py");
    run(&node, "node_modules/.bin/openapi-typescript openapi.json --output seats.d.mts");
    run(&node, "node_modules/.bin/tsc --strict --skipLibCheck --module nodenext client.mts");
    run(&node, "client.mjs");
    // A stream has no end for which Schemathesis could wait.
    let fuzz = format!("run openapi.json --url {url} --exclude-path /events --seed 1 -n 40");
    let report = run(&python("schemathesis"), &fuzz);
    assert!(report.contains("Tested: 7"), "{report}");
}

#[test]
fn the_client_of_openapi_generator_for_go_compiles_and_calls_a_module() {
    let (tools, dir) = (set_up("go-generator"), crate::folder());
    let mut cluster = Cluster::start(1);
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    cluster.close(ROOT_PASSWORD);
    let frontend = &cluster.frontends[0];
    let login = user(&frontend.mariadb(), "ann");
    let document = seats(frontend).with("Authorization", &login).ask("GET", "openapi.json", "");
    std::fs::write(dir.path().join("openapi.json"), document.body.to_string()).expect("it writes");

    let mut generator = Command::new("java");
    generator.arg("-jar").arg(tools.join("openapi-generator-cli.jar")).current_dir(dir.path());
    Ended::of(generator.args(["generate", "-g", "go", "-i", "openapi.json"])).expect(0, &[]);
    let source = xtask::workspace().join("tests/clients/applications/client_test.go");
    std::fs::copy(source, dir.path().join("client_test.go")).expect("a test may copy files");

    let url = format!("http://127.0.0.1:{}/modules/seats", frontend.rest_port());
    let mut go = Command::new(tools.join("go"));
    go.args(["test", "-v", "-vet=all", "."]).current_dir(dir.path());
    go.env("GOMODCACHE", tools.join("modules")).env("GOPROXY", "off").env("CGO_ENABLED", "0");
    go.env("URL", url).env("TOKEN", &login["Bearer ".len()..]);
    Ended::of(&mut go).expect(0, &["--- PASS: TestCalls", "--- PASS: TestVariants"]);
}
