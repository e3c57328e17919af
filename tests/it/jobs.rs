//! Many due jobs run together, each once and in order, and a job that keeps failing is shown.

use std::fs;
use std::path::Path;
use std::time::Duration;

use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::{Cluster, Mariadb, eventually, eventually_within, run_program};

const SERVICE: &str = "src/service.ts";
/// Each job must find as many runs as its number says. So a lost, repeated or early one is `wrong`.
const TIMERS: &str = r##"import { Failure, service, t } from "#quorate";
const app = service();
const counts = app.table(1, "counts", { key: { name: t.string }, row: t.u32, visible: () => true });
const count = (name: string) => {
  const before = counts.get(name) ?? 0;
  counts.put(name, before + 1);
  return before;
};

const timers = app.queue("timers", { key: t.u32 }, (id) => {
  if (count("ran") !== id) count("wrong");
  count("by_first");
});
const broken = app.queue("broken", { key: t.u32 }, () => {
  count("wrong");
  throw new Failure("NOT_FOUND", "this job never succeeds");
});

app.command("plan", { args: { first: t.u32, jobs: t.u32 } }, ({ first, jobs }) => {
  for (let id = first; id < first + jobs; id++) timers.put(id, 0);
});
app.command("spoil", { args: { id: t.u32 } }, ({ id }) => {
  broken.put(id, 0);
});
"##;
/// The number of jobs that one command adds.
const PLANNED_TOGETHER: usize = 250;
/// Time limit for all jobs, on a busy machine and without optimisation.
const RUN_LIMIT: Duration = Duration::from_mins(5);

fn timers(folder: &Path) -> TypeScriptProject {
    let project = TypeScriptProject::new(&folder.join("timers"), "timers");
    fs::write(project.folder.join(SERVICE), TIMERS).expect("a test may write files");
    project
}

/// Adds jobs that are due at once.
fn plan(client: &Mariadb, jobs: usize) {
    let firsts = (0..jobs).step_by(PLANNED_TOGETHER);
    let calls = firsts.map(|first| format!("CALL plan({first}, {PLANNED_TOGETHER})"));
    client.ok(&Vec::from_iter(calls).join(";"));
}

fn count(client: &Mariadb, name: &str) -> usize {
    let shown = client.ok(&format!("SELECT * FROM timers.counts WHERE name = '{name}'"));
    shown.rows().first().map_or(0, |row| row[1].parse().expect("a count is a number"))
}

#[test]
fn many_jobs_share_entries_and_one_that_keeps_failing_is_shown() {
    const JOBS: usize = 1000;
    let dir = crate::folder();
    let file = timers(dir.path()).component("1.0.0");
    let cluster = Cluster::start_with(1, Some(&file));
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let last_lsn = || frontend.metric("quorate_last_lsn").expect("each frontend has the metric");

    let lsn_before = last_lsn();
    client.ok("CALL spoil(1)");
    plan(&client, JOBS);
    eventually("all jobs have run", || (count(&client, "ran") == JOBS).then_some(()));
    let entries = last_lsn() - lsn_before;
    assert!(entries < 400.0, "{entries} entries for {JOBS} jobs");
    assert_eq!(count(&client, "wrong"), 0);

    eventually("the status names the failing job", || {
        let status = run_program(["status", "--endpoints", &frontend.rpc()]).out;
        status.contains("a job of module 'timers' has failed").then_some(())
    });
    assert!(frontend.metric("quorate_job_failures{module=\"timers\"}") >= Some(3.0));
    assert_eq!(frontend.metric("quorate_job_delay_seconds{module=\"timers\"}"), Some(0.0));
}

#[test]
fn a_hundred_thousand_jobs_run_once_and_in_order_through_a_killed_leader_and_a_swap() {
    const JOBS: usize = 100_000;
    let dir = crate::folder();
    let project = timers(dir.path());
    let mut cluster = Cluster::start_with(3, Some(&project.component("1.0.0")));
    project.edit(SERVICE, "by_first", "by_second");
    cluster.frontends[0].module(&["install", &project.component("2.0.0")]).expect(0, &[]);
    let [leader, at, _] = cluster.leader_and_followers();
    let client = cluster.frontends[at].mariadb();

    plan(&client, JOBS);
    eventually("a job has run", || (count(&client, "ran") > 0).then_some(()));
    cluster.frontends[leader].kill();
    let before_election = count(&client, "ran");
    eventually("the new leader runs jobs", || {
        (count(&client, "ran") > before_election).then_some(())
    });
    eventually("the second version is active", || {
        match client.run("ACTIVATE MODULE 'timers@2.0.0' QUORUM") {
            Err(error) if error.contains("is not acknowledged") => None,
            ended => Some(ended.expect("the module is activated")),
        }
    });
    cluster.frontends[leader].start();

    let have_run = || (count(&client, "ran") >= JOBS).then_some(());
    eventually_within(RUN_LIMIT, "all jobs have run", have_run);
    assert_eq!(client.ok("SELECT count(*) AS n FROM quorate.jobs").column("n"), ["0"]);
    assert_eq!([count(&client, "ran"), count(&client, "wrong")], [JOBS, 0]);
    assert!(count(&client, "by_first") > 0 && count(&client, "by_second") > 0);
    cluster.wait_whole();
    cluster.assert_agreement(at);
}
