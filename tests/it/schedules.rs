//! A schedule begins with its module, and goes on through a killed leader and a swap.

use std::fs;

use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::{Cluster, Mariadb, eventually};

const SERVICE: &str = "src/service.ts";
const SCHEDULE: &str = r#"app.cron("tick", "* * * * * *", { timeZone: "Europe/Berlin" }, tick);"#;
/// Each run adds its version to the row of its time. So a repeated run shows as a longer text.
const TICKS: &str = r##"import { service, t } from "#quorate";
const app = service();
const runs = app.table(1, "runs", { key: { time: t.string }, row: t.string, visible: () => true });
export function tick(time: Date): void {
  runs.put(time.toISOString(), `${runs.get(time.toISOString()) ?? ""}first`);
}
"##;

fn count(client: &Mariadb, rows: &str) -> usize {
    let counted = client.ok(&format!("SELECT count(*) AS n FROM {rows}"));
    counted.column("n")[0].parse().expect("a count is a number")
}

#[test]
fn a_schedule_runs_once_for_each_time_until_a_version_drops_it() {
    let dir = crate::folder();
    let project = TypeScriptProject::new(&dir.path().join("ticks"), "ticks");
    fs::write(project.folder.join(SERVICE), format!("{TICKS}{SCHEDULE}")).expect("it writes");
    let first = project.component("1.0.0");
    project.edit(SERVICE, "}first", "}second");
    let second = project.component("2.0.0");
    project.edit(SERVICE, SCHEDULE, "");
    let third = project.component("3.0.0");

    let mut cluster = Cluster::start_with(3, Some(&first));
    let [leader, at, _] = cluster.leader_and_followers();
    let client = cluster.frontends[at].mariadb();
    let wait_for_run = |rows: &str| {
        let before = count(&client, rows);
        eventually("the schedule runs", || (count(&client, rows) > before).then_some(()));
    };
    wait_for_run("ticks.runs");
    assert!(client.ok("SELECT * FROM quorate.jobs").column("Key")[0].contains("Europe/Berlin"));

    cluster.frontends[leader].kill();
    wait_for_run("ticks.runs");
    cluster.frontends[leader].start();
    cluster.wait_whole();

    cluster.frontends[at].module(&["install", &second]).expect(0, &[]);
    cluster.frontends[at].module(&["activate", "ticks@2.0.0"]).expect(0, &[]);
    wait_for_run("ticks.runs WHERE value = 'second'");

    cluster.frontends[at].module(&["install", &third]).expect(0, &[]);
    let plan = client.ok("EXPLAIN ACTIVATE MODULE 'ticks@3.0.0'");
    let ends = "tick at '* * * * * *' in Europe/Berlin ends";
    assert!(plan.rows().iter().any(|row| row[0] == "Schedule" && row[1] == ends));
    cluster.frontends[at].module(&["activate", "ticks@3.0.0"]).expect(0, &[]);
    assert_eq!(count(&client, "quorate.jobs"), 0);
    assert_eq!(count(&client, "ticks.runs WHERE value NOT IN ('first', 'second')"), 0);
    cluster.assert_agreement(at);
}
