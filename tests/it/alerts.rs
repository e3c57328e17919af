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

#[test]
fn every_alert_links_to_its_section_of_the_manual() {
    const PAGE: &str = "docs/operate/alerts.md";
    let text = |name| fs::read_to_string(xtask::workspace().join(name)).expect("the file exists");
    let rules = text("conf/alerts.yml");
    let mut alerts = Vec::new();
    for rule in rules.split("- alert: ").skip(1) {
        let alert = rule.lines().next().expect("an alert has a name");
        let anchor = alert.to_lowercase();
        let link = format!("runbook_url: file:///usr/share/doc/quorate/{PAGE}#{anchor}\n");
        assert!(rule.contains(&link), "{alert} lacks {link}");
        alerts.push(alert);
    }
    let page = text(PAGE);
    let sections: Vec<_> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    assert_eq!(sections, alerts);
}
