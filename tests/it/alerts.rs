//! The alert rules fire when they should, as Prometheus evaluates them.

use std::fs;
use std::process::Command;

#[test]
fn every_alert_has_a_test_that_prometheus_passes() {
    let conf = xtask::workspace().join("conf");
    let text = |name: &str| fs::read_to_string(conf.join(name)).expect("the file exists");
    let (rules, tests) = (text("alerts.yml"), text("alerts.test.yml"));
    for alert in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(tests.contains(&format!("alertname=\"{alert}\"")), "{alert} has no test");
    }
    let setup = Command::new(xtask::workspace().join("xtask/setup.sh")).arg("promtool").output();
    let setup = setup.expect("the script starts");
    assert!(setup.status.success(), "{}", String::from_utf8_lossy(&setup.stderr));
    let mut promtool = Command::new(String::from_utf8_lossy(&setup.stdout).trim());
    promtool.args(["test", "rules", "alerts.test.yml"]).current_dir(&conf);
    let tested = promtool.output().expect("promtool starts");
    let said = [tested.stdout, tested.stderr].concat();
    assert!(tested.status.success(), "{}", String::from_utf8_lossy(&said));
}
