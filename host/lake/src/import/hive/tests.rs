//! Tests with servers that misbehave. `make test-engines` has the real ones.
#![allow(clippy::unwrap_used)]

use std::io::Write;
use std::net::{Shutdown, TcpListener};

use super::*;
use crate::import::thrift::{EXCEPTION, REPLY, encode};

const TABLES: &str = "get_table_objects_by_name_req";

/// Starts a server that sends `first`, and then `endless` until the client leaves.
fn serve(first: Vec<u8>, endless: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let uri = format!("thrift://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let (mut socket, _) = listener.accept()?;
        socket.write_all(&first)?;
        while !endless.is_empty() {
            socket.write_all(&endless)?;
        }
        socket.shutdown(Shutdown::Write)?;
        std::io::copy(&mut socket, &mut std::io::sink())
    });
    uri
}

#[test]
fn a_refused_table_does_not_hide_the_others_of_its_batch() {
    let reply = |method, result| encode(REPLY, method, vec![(0, result)]);
    let tables = |all| reply(TABLES, Value::Struct(vec![(1, Value::List(all))]));
    let parameters = [("table_type", "Iceberg"), ("metadata_location", "s3://b/m")];
    let parameters = Value::Map(parameters.map(|(key, value)| (key.into(), value.into())).into());
    let answers = [
        reply("get_database", Value::Struct(Vec::new())),
        reply("get_all_tables", Value::List(["a", "b", "c"].map(Value::from).into())),
        encode(EXCEPTION, TABLES, vec![(1, "internal".into())]),
        encode(REPLY, TABLES, vec![(1, Value::Struct(vec![(1, "denied".into())]))]),
        tables(vec![Value::Struct(vec![(1, "b".into()), (9, parameters)])]),
        tables(Vec::new()),
    ];
    let uris = format!("thrift://127.0.0.1:0, {}/", serve(answers.concat(), Vec::new()));
    let listing = read(&uris, "", &["Shop".to_owned()]).unwrap();
    let entry = |name: &str| &listing.entries[&("shop".to_owned(), name.to_owned())];
    assert_eq!(*entry("a"), Entry::Unusable("the metastore refuses it: denied".into()));
    assert_eq!(*entry("b"), Entry::Table("s3://b/m".into()));
    assert!(matches!(entry("c"), Entry::Unusable(_)));
}

#[test]
fn a_wrong_or_endless_answer_ends_with_its_cause() {
    let empty = encode(REPLY, "get_databases", Vec::new());
    let with = |rest: &[u8]| [&empty[..empty.len() - 1], rest].concat();
    let text = [vec![0, 16, 0, 0], vec![0xff; 1 << 20]].concat();
    for (first, endless, wanted) in [
        (Vec::new(), Vec::new(), "closed the connection"),
        (b"HTTP/1.1 302 Found\r\n\r\n".to_vec(), Vec::new(), "another protocol"),
        (encode(REPLY, "other", Vec::new()), Vec::new(), "another call"),
        (with(&[11, 0, 0, 0x7f, 0, 0, 0]), Vec::new(), "needs more than"),
        (with(&[11, 0, 0, 0xff, 0, 0, 0]), Vec::new(), "negative size"),
        (with(&[15, 0, 0, 0, 0x7f, 0, 0, 0]), Vec::new(), "unknown type 0"),
        (with(&[8, 0, 0, 0, 0, 0, 1, 0]), Vec::new(), "lacks a list"),
        (with(&[]), vec![12, 0, 0], "32 levels"),
        (with(&[15, 0, 0, 11, 0x7f, 0, 0, 0]), text, "needs more than"),
    ] {
        let error = format!("{:#}", read(&serve(first, endless), "", &[]).unwrap_err());
        assert!(error.contains(wanted), "{error}");
    }
}

#[test]
fn a_server_that_is_silent_or_away_is_given_up() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let mut server = Connection::open(&address, Duration::from_millis(20)).unwrap();
    let error = server.call("get_databases", Vec::new()).unwrap_err().to_string();
    assert!(error.contains("within 20ms"), "{error}");
    let error = format!("{:#}", read("thrift://127.0.0.1:0", "", &[]).unwrap_err());
    assert!(error.contains("cannot connect to 127.0.0.1:0"), "{error}");
}
