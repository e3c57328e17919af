//! Compares the signatures for random keys and operations with the privileges of the user.

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;
use quorate_guest::percent_encode;
use serde_json::{Value, json};

use super::{bulk, client, sign, wish, with};

/// The beginnings of keys outside of the folder of `orders`.
const FOREIGN: &[&str] = &["lake/shop/orders2/", "lake/shop/orders", "lake/shop/", "lake/", ""];
const PLAIN: &[&str] = &["data", "a=b c", "x+y", "ä", "%2F", "%2e%2e", "..x", "?acl", "#"];
const UNCLEAR: &[&str] = &["..", ".", ".. ", "a//b", "a\\b", "a\nb"];

/// The privilege that a request needs, from the least to one that nobody has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Read,
    Write,
    More,
}

const ON_FILES: &[(&str, &str, Need)] = &[
    ("GET", "", Need::Read),
    ("HEAD", "", Need::Read),
    ("PUT", "", Need::Write),
    ("DELETE", "", Need::Write),
    ("POST", "uploads", Need::Write),
    ("PUT", "partNumber=1&uploadId=u", Need::Write),
    ("POST", "uploadId=u", Need::Write),
    ("DELETE", "uploadId=u", Need::Write),
    ("PUT", "acl", Need::More),
    ("PUT", "partNumber=1&uploadId=u&retention", Need::More),
    ("GET", "versionId=1", Need::More),
    ("DELETE", "versionId=1", Need::More),
    ("POST", "", Need::More),
    ("POST", "delete", Need::More),
    ("PATCH", "", Need::More),
];

/// Returns keys, each with what a read of it needs.
fn keys() -> impl Strategy<Value = (String, Need)> {
    let part = |good: &'static [&str], bad: &'static [&str]| {
        let (good, bad) = ((select(good), Just(Need::Read)), (select(bad), Just(Need::More)));
        prop_oneof![7 => good, 1 => bad]
    };
    (part(&["lake/shop/orders/"], FOREIGN), part(PLAIN, UNCLEAR), part(PLAIN, UNCLEAR))
        .prop_map(|(a, b, c)| (format!("{}{}/{}", a.0, b.0, c.0), a.1.max(b.1).max(c.1)))
}

fn wishes() -> impl Strategy<Value = (Value, Need)> {
    let parts = (0..6, keys(), keys(), select(ON_FILES), select(&["/", "%2F"][..]));
    parts.prop_map(|(form, (key, need), (second, further), (method, query, own), slash)| {
        let encoded = |key: &str| percent_encode(key.as_bytes()).replace("%2F", slash);
        let (path, both) = (encoded(&key), need.max(further).max(Need::Write));
        let copy = json!({ "x-amz-copy-source": [format!("/bucket/{}", encoded(&second))] });
        match form {
            0 => (wish("GET", &format!("bucket?list-type=2&prefix={path}")), need),
            1 => (bulk(&key), Need::More),
            2 => (with(wish("PUT", &format!("bucket/{path}")), "headers", copy), both),
            _ => (wish(method, &format!("bucket/{path}?{query}")), need.max(own)),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(4),
        ..ProptestConfig::with_cases(48)
    })]

    #[test]
    fn a_request_is_signed_exactly_if_the_privileges_allow_it(
        reads in prop::bool::weighted(0.8),
        others in subsequence(vec!["INSERT", "UPDATE", "DELETE", "ALTER", "DROP"], 0..3),
        wishes in prop::collection::vec(wishes(), 50),
    ) {
        let mut client = client();
        client.run_for_jack(&[
            "GRANT ALL ON TABLE lake.shop.orders2 TO USER jack",
            "CREATE TAG old ON CATALOG lake",
        ]);
        for privilege in others.iter().chain(reads.then_some(&"SELECT")) {
            let grant = format!("GRANT {privilege} ON TABLE lake.shop.orders TO USER jack");
            client.run_for_jack(&[&grant]);
        }
        let writes = others.iter().any(|one| !["ALTER", "DROP"].contains(one));
        let most = if writes { Need::Write } else { Need::Read };
        for (warehouse, most) in [("lake", most), ("lake@old", Need::Read)] {
            let table = format!("/v1/{warehouse}/namespaces/shop/tables/orders");
            for (wish, need) in &wishes {
                let wanted = if reads && *need <= most { None } else { Some(403) };
                prop_assert_eq!(sign(&client, &table, wish).err(), wanted, "{} {}", table, wish);
            }
        }
    }
}
