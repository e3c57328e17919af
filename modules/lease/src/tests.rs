#![allow(clippy::unwrap_used)]

use quorate_guest::testing::Harness;

use super::*;

/// Returns the token in the answer to a statement, or the number of its error.
fn token<M: Machine>(leases: &mut Harness<M>, statement: &str) -> Result<Value, u16> {
    let reply = leases.text(statement).map_err(|failure| failure.code)?;
    let Body::Rows(rows) = reply.body else { panic!("{statement} has no rows") };
    Ok(rows.rows[0][1].clone())
}

#[test]
fn a_name_has_one_holder_at_a_time_and_the_next_one_fences_it_off() {
    let mut leases = Harness::<Leases<1>>::new();
    assert_eq!(token(&mut leases, "/* a driver */ acquire 'night job' ann 10;"), Ok(1u64.into()));
    let refusal = leases.text("ACQUIRE 'night job' bob 10").unwrap_err();
    assert_eq!(refusal.message, "'ann' holds the lease 'night job' for 10 s");
    leases.time_us += 10 * SECOND_US;
    assert_eq!(token(&mut leases, "RENEW 'night job' 1 10"), Err(1032), "its job has not run");
    assert!(leases.rows("lease.leases", &[]).unwrap().is_empty());
    assert_eq!(token(&mut leases, "ACQUIRE 'night job' bob 10"), Ok(2u64.into()));
    assert_eq!(leases.run_jobs(), Ok(0), "the job of the first lease is replaced");
    assert_eq!(token(&mut leases, "RENEW 'night job' 1 10"), Err(1020));
    assert_eq!(token(&mut leases, "RELEASE 'night job' 1"), Err(1020));
    assert_eq!(token(&mut leases, "RELEASE 'night job' 2"), Ok(2u64.into()));
    assert_eq!(token(&mut leases, "SHOW LEASE 'night job'"), Err(1032));
    assert_eq!(leases.store.jobs().count(), 0);
    assert_eq!(token(&mut leases, "ACQUIRE 'night job' ann 10"), Ok(3u64.into()));
    leases.assert_replays();
}

#[test]
fn a_renewal_only_moves_the_end_forward_and_a_job_then_removes_the_lease() {
    let mut leases = Harness::<Leases<1>>::new();
    for statement in ["ACQUIRE a ann 1", "RENEW a 1 5", "RENEW a 1 2"] {
        leases.text(statement).unwrap();
    }
    leases.time_us += 5 * SECOND_US - 1;
    assert_eq!(leases.run_jobs(), Ok(0));
    let row = row!["a", "ann", 1u64, leases.time_us + 1, Value::Null];
    assert_eq!(leases.rows("lease.leases", &[]), Ok(vec![row]));
    leases.time_us += 1;
    assert_eq!(leases.run_jobs(), Ok(1));
    assert_eq!((LEASES.iter(&leases.store).count(), leases.events.len()), (0, 1));
}

#[test]
fn http_clients_get_json_and_a_status_that_fits() {
    let mut leases = Harness::<Leases<1>>::new();
    let end = leases.time_us + 9 * SECOND_US;
    let mut ask = |method: &str, path: &str, query: &str| {
        let (method, path, query) = (method.into(), path.into(), query.into());
        let answer =
            leases.http(&HttpRequest { method, path, query, headers: vec![], body: vec![] });
        (answer.status, String::from_utf8(leases.body(&answer)).unwrap())
    };
    let json = format!(r#"{{"holder":"\"a\\","token":1,"expires_us":{end}}}"#);
    assert_eq!(ask("POST", "/leases/a%2Fb", "holder=%22a%5C&seconds=9"), (200, json.clone()));
    assert_eq!(ask("GET", "/leases/a/b", ""), (200, json));
    for (method, query, status) in [
        ("POST", "holder=b&seconds=9", 409),
        ("POST", "holder=%0A&seconds=9", 400),
        ("PUT", "token=1", 400),
        ("PUT", "token=1&seconds=9", 200),
        ("DELETE", "token=1", 200),
        ("GET", "", 404),
    ] {
        assert_eq!(ask(method, "/leases/a%2Fb", query).0, status, "{method} {query}");
    }
}

#[test]
fn bad_requests_are_refused_before_the_log() {
    let mut leases = Harness::<Leases<1>>::new();
    let long = format!("SHOW LEASE {}", "x".repeat(201));
    for statement in ["ACQUIRE a b 0", "RENEW a 1 40000000", "ACQUIRE '' b 1", &long] {
        assert_eq!(token(&mut leases, statement), Err(1210), "{statement}");
    }
    for statement in ["ACQUIRE a b", "RELEASE a -1", "RELEASE a 1 2", "SHOW TABLES"] {
        assert_eq!(token(&mut leases, statement), Err(1064), "{statement}");
    }
    assert_eq!(leases.lsn, 0);
    leases.text(&format!("ACQUIRE {} b 1", "x".repeat(200))).unwrap();
}

#[test]
fn check_finds_a_token_that_would_be_given_again() {
    let mut leases = Harness::<Leases<1>>::new();
    leases.text("ACQUIRE a ann 1").unwrap();
    assert_eq!(leases.check(), Ok(vec![]));
    LAST_TOKEN.delete(&mut leases.store, &0);
    assert_eq!(leases.check().unwrap()[0].note, "'a' has the token 1, but the last one is 0");
}

#[test]
fn the_second_version_serves_leases_while_it_migrates_them() {
    let mut first = Harness::<Leases<1>>::new();
    for number in 1..=300 {
        first.text(&format!("ACQUIRE n{number:03} ann 60")).unwrap();
    }
    let mut second = first.serve::<Leases<2>>().unwrap();
    assert_eq!(second.migrate_step(), Ok(true));
    second.text("RENEW n300 300 60").unwrap();
    assert_eq!(second.migrate_step(), Ok(false));
    let rows = second.rows("lease.leases", &[]).unwrap();
    let renewals: Vec<_> = rows.iter().map(|row| row[4].clone()).collect();
    assert_eq!(renewals, [vec![Value::UInt(0); 299], vec![Value::UInt(1)]].concat());
}
