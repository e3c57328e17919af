#![allow(clippy::unwrap_used)]
use super::*;
use crate::testing::settings;

#[test]
fn a_value_that_does_not_fit_its_key_is_named_with_key_and_source() {
    for (key, value) in [
        ("meta_dir", ""),
        ("http_port", "x"),
        ("http_port", "0"),
        ("http_port", "70000"),
        ("rest_port", "0"),
        ("bind_address", "h"),
        ("election_profile", "slow"),
        ("priority_networks", "eth0"),
        ("trusted_networks", "all"),
        ("peer_networks", "10.0.0.0/33"),
        ("public_metrics", "yes"),
        ("tls", "on"),
        ("host_type", "DNS"),
        ("module_engine", "jit"),
    ] {
        let error = Config::from_settings(&settings(&[(key, value)])).unwrap_err();
        assert_eq!(error.source_name, "test");
        assert!(error.message.contains(key) && error.message.contains(value), "{error}");
    }
    let error = Config::from_settings(&settings(&[("priority_networks", "192.0.2.255/32")]));
    let error = error.unwrap_err();
    assert_eq!(error.source_name, "test");
    assert!(error.message.contains("127.0.0.1 (lo)"), "{error}");
}

#[test]
fn a_file_written_for_starrocks_means_no_address_by_all_addresses() {
    let config = Config::from_settings(&settings(&[("frontend_address", "0.0.0.0")])).unwrap();
    assert_eq!(config.frontend_address, "127.0.0.1");
}

#[test]
fn two_services_cannot_share_a_port() {
    for key in ["rpc_port", "rest_port"] {
        let error = Config::from_settings(&settings(&[(key, "9030")])).unwrap_err();
        assert!(error.message.contains("9030") && error.message.contains(key), "{error}");
    }
}

#[test]
fn the_defaults_are_those_of_the_key_table() {
    let config = Config::from_settings(&Settings::new()).unwrap();
    assert_eq!((config.edit_log_port, config.http_port), (9010, 8030));
    assert_eq!(config.rest_port, None);
    assert_eq!(config.frontend_address, "127.0.0.1");
    assert_eq!(config.bind_address.to_string(), "127.0.0.1");
    assert!(config.trusted.networks().is_empty());
    assert_eq!(config.election_profile, ElectionProfile::Fast);
}

#[test]
fn only_known_keys_are_taken_from_the_environment() {
    let variables = [("QUORATE_HTTP_PORT", "1"), ("QUORATE_OTHER", "2"), ("PATH", "3")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let found = from_environment(variables.into_iter());
    assert_eq!(found.keys().collect::<Vec<_>>(), ["http_port"]);
}

#[test]
fn values_are_taken_in_any_case_with_units_and_commas() {
    let config = Config::from_settings(&settings(&[
        ("public_metrics", "TRUE"),
        ("election_profile", "WAN"),
        ("host_type", "Ip"),
        ("client_mem_limit", "2G"),
        ("http_hosts", "a.test, b.test;c.test d.test"),
        ("trusted_networks", "10.0.0.0/8, 10.1.0.0/16"),
    ]));
    let config = config.unwrap();
    assert!(config.public_metrics);
    assert_eq!((config.election_profile, config.client_mem_limit), (ElectionProfile::Wan, 2 << 30));
    assert_eq!(config.http_hosts, ["a.test", "b.test", "c.test", "d.test"]);
    assert_eq!(config.trusted.networks().len(), 2);
}

#[test]
fn variables_of_kubernetes_are_passed_over_and_a_slip_in_a_protecting_one_is_not() {
    let variable = |name: &str, value: &str| (format!("QUORATE_{name}"), value.to_owned());
    let services = [
        variable("QUERY_PORT", "tcp://10.0.0.1:9030"),
        variable("PORT", "tcp://10.0.0.1:9030"),
        variable("PORT_9030_TCP_PORT", "9030"),
        variable("SERVICE_HOST", "10.0.0.1"),
        variable("PASSWORD", "secret"),
    ];
    assert_eq!(check_environment(&services, &Settings::new()), Ok(Vec::new()));
    assert!(from_environment(services.into_iter()).is_empty());
    for name in ["ROOT_PASWORD_FILE", "ROOT_PASSWORD"] {
        let error = check_environment(&[variable(name, "secret")], &Settings::new());
        let error = error.unwrap_err().to_string();
        assert!(error.contains("root_password_file") && !error.contains("secret"), "{error}");
    }
    // As in `--set meta_dir=$QUORATE_DATA_DIR`.
    let own = check_environment(&[variable("DATA_DIR", "/m")], &settings(&[("meta_dir", "/m")]));
    assert_eq!(own, Ok(Vec::new()));
}

#[test]
fn an_empty_value_means_the_default_unless_that_could_do_harm() {
    let fields = |pairs: &[(&str, &str)]| {
        let config = Config::from_settings(&settings(pairs)).ok()?;
        Some(format!("{:?}", Config { settings: Settings::new(), ..config }))
    };
    for key in KEYS {
        let is_refused =
            ["meta_dir", "backup_keep", "storage_keys_from_metadata"].contains(&key.name);
        assert_eq!(fields(&[(key.name, "")]), fields(&[]).filter(|_| !is_refused), "{}", key.name);
    }
    assert_eq!(fields(&[("sys_log_level", " , ")]), fields(&[]));
    let variables =
        ["QUORATE_HTTP_PORT", "QUORATE_REST_PORT"].map(|name| (name.to_owned(), String::new()));
    assert_eq!(from_environment(variables.into_iter()).keys().collect::<Vec<_>>(), ["rest_port"]);
}
