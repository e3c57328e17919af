//! The metrics of each call of a module.

use quorate_tests::{Cluster, eventually, modules};
use serde_json::json;

use crate::applications::{seat, seats};

#[test]
fn each_call_has_its_requests_errors_and_fuel_and_no_client_can_add_a_series() {
    let cluster = Cluster::start_with(2, Some(modules::SEATS));
    let (called, other) = (&cluster.frontends[0], &cluster.frontends[1]);
    let (client, sql) = (seats(called), called.mariadb());
    let statuses = [1, 2, 2].map(|number| client.call("reserve", &seat(number)).status);
    assert_eq!(statuses, [200, 200, 409]);
    sql.ok("call RESERVE('aida', 3, 'bob')");
    assert_eq!(client.call("taken", &json!({"show": "aida"})).body, json!([1, 2, 3]));
    sql.ok("SHOW DATABASES; SHOW TABLES FROM seats");
    for number in 0..5 {
        assert_eq!(client.call(&format!("made_up_{number}"), &json!({})).status, 404);
    }

    let series = |name: &str, call: &str| {
        format!("quorate_module_{name}{{module=\"seats\",call=\"{call}\"}}")
    };
    for (call, requests, errors) in [("reserve", 4.0, 1.0), ("taken", 1.0, 0.0)] {
        assert_eq!(called.metric(&series("calls_total", call)), Some(requests));
        assert_eq!(called.metric(&series("call_errors_total", call)), Some(errors));
        assert_eq!(called.metric(&series("call_duration_seconds_count", call)), Some(requests));
        assert_eq!(other.metric(&series("calls_total", call)), None);
    }
    assert_eq!(called.metric(&series("call_errors_total", "(other)")), Some(5.0));
    assert!(!called.get("/metrics").contains("made_up"));

    // Both frontends apply the four commands, with the same fuel. A query has none.
    eventually("both frontends have applied the commands", || {
        let counts = [called, other].map(|it| it.metric(&series("call_fuel_count", "reserve")));
        (counts == [Some(4.0); 2]).then_some(())
    });
    let fuel = [called, other].map(|it| it.metric(&series("call_fuel_sum", "reserve")));
    assert!(fuel[0] > Some(0.0) && fuel[0] == fuel[1], "{fuel:?}");
    assert_eq!(called.metric(&series("call_fuel_count", "taken")), None);
}
