//! Files as people save them, read without a cluster.

#![allow(clippy::unwrap_used)]

use std::io::{Cursor, Read, repeat};

use quorate_wire::api::{Field, NamedType, Shape, TypeKind};

use super::rows::{Progress, Rows};

const HEADER: &str = "id,guestName,paid,genre,tags\n";
const BODY: &str = "1,Zoë,true,Opera,\n18446744073709551615,\"a, \"\"b\"\"\nc\",false,,[7]\n";

fn open(source: impl Read + Send + 'static) -> anyhow::Result<Rows> {
    let field = |name: &str, shape| Field { name: name.to_owned(), doc: String::new(), shape };
    let number = Shape::Integer { min: 0, max: u64::MAX };
    let arguments = [
        field("id", number.clone()),
        field("guestName", Shape::Text),
        field("paid", Shape::Bool),
        field("genre", Shape::Optional(Shape::Named("Genre".to_owned()).into())),
        field("tags", Shape::Optional(Shape::List(number.into()).into())),
    ];
    let kind = TypeKind::Choice(vec!["Opera".to_owned(), "Play".to_owned()]);
    let genre = NamedType { name: "Genre".to_owned(), doc: String::new(), kind };
    Rows::new(Box::new(source), &arguments, &[genre])
}

/// Returns the progress after all rows of a small file, or its error.
fn read(file: impl Into<Vec<u8>>) -> Result<Progress, String> {
    let all = |mut rows: Rows| {
        let progress = rows.batch(100).last().map(|row| row.progress).unwrap_or_default();
        rows.end().map(|()| progress)
    };
    open(Cursor::new(file.into())).and_then(all).map_err(|error| format!("{error:#}"))
}

fn clean() -> String {
    format!("{HEADER}{BODY}")
}

#[test]
fn cells_become_arguments_of_their_types_with_the_line_of_their_row() {
    let mut rows = open(Cursor::new(clean() + "\n3,,0,,\n")).unwrap();
    let found: Vec<_> = rows.batch(9).iter().map(|row| (row.line, &*row.arguments)).collect();
    let expected = [
        (2, r#"{"id":1,"guestName":"Zoë","paid":true,"genre":"Opera"}"#),
        (3, r#"{"id":18446744073709551615,"guestName":"a, \"b\"\u000ac","paid":false,"tags":[7]}"#),
        (6, r#"{"id":3,"guestName":"","paid":false}"#),
    ];
    assert_eq!(found, expected);
}

/// Clusters store this digest, so an import can go on only as long as it stays the same.
#[test]
fn the_digest_is_that_of_the_sorted_arguments() {
    let json = r#"{"guestName":"a","id":1,"paid":true}"#;
    let digest = blake3::keyed_hash(&[0; 32], json.as_bytes()).into();
    assert_eq!(read(format!("{HEADER}1,a,1,,")), Ok(Progress { rows: 1, digest }));
}

#[test]
fn a_file_that_is_saved_in_another_way_has_the_same_rows() {
    let separated =
        |separator| clean().replace(',', separator).replace(&format!("a{separator} "), "a, ");
    let utf16 = format!("\u{feff}{}", separated("\t"));
    let json_lines = concat!(
        r#"{"paid": true, "id": 1, "guestName": "Zo\u00eb", "genre": "Opera", "tags": null}"#,
        "\r\n\r\n",
        r#"{"id":18446744073709551615,"guestName":"a, \"b\"\nc","paid":false,"tags":[ 7 ]}"#,
    );
    let files = [
        format!("\u{feff}{}", clean().replace('\n', "\r\n")),
        clean().trim_end().to_owned(),
        separated(";"),
        format!("sep=;\n{}", separated(";")),
        format!("Orders, of May;;;;\n;;;;\n\n{}", separated(";")),
        format!("\"ID\", Guest Name ,PAID,Genre,tags\n,,,,\n  \n{BODY},,,,\n"),
        clean().replace("tags", "tags,,").replace("Opera,", "Opera,,,").replace("[7]", "[7],,"),
        clean().replace("true", "WAHR").replace("false", "No").replace("Opera", " opera"),
        clean().replace("\n1,", "\n 01.0,"),
        json_lines.to_owned(),
    ];

    let expected = read(clean());
    assert_eq!(expected.as_ref().unwrap().rows, 2);
    for file in files {
        assert_eq!(read(file.as_str()), expected, "{file}");
    }
    let utf16: Vec<u8> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(read(utf16), expected);
}

#[test]
fn a_row_that_could_be_misread_is_refused_with_its_line_and_column() {
    for (row, expected) in [
        ("1.23E+15,a,1,,", "line 2, column 1 (id): '1.23E+15' is a number that a spreadsheet"),
        ("1,\"1,2E+17\",1,,", "line 2, column 2 (guestName): '1,2E+17' is a number that"),
        ("1.000,a,1,,", "line 2, column 1 (id): '1.000' is no whole number"),
        ("\"1,000\",a,1,,", "column 1 (id): '1,000' is no whole number"),
        ("1\u{a0}000,a,1,,", "is no whole number"),
        ("-1,a,1,,", "is no whole number from 0 to"),
        (",a,1,,", "column 1 (id): '' is no whole number"),
        ("12,5,1,,,", "line 2 has 6 cells, and the header has 5"),
        ("1,a,1", "line 2 has 3 cells"),
        ("1,a,maybe,,", "column 3 (paid): 'maybe' is not true or false"),
        ("1,a,1,Jazz,", "column 4 (genre): 'Jazz' is none of Opera, Play"),
        ("1,a,1,,[7", "column 5 (tags): '[7' is no JSON"),
        ("1,\"a,1,,\n2,b,1,,", "line 2: the quote in column 2 is not closed"),
        ("1,\"a,1,,\n2,\"b,1,,", "line 2: column 2 has a stray quote"),
        ("1,\"5 inch,1,,\n2,b,1,,\n3,7\",1,,", "line 2: quotes join the lines up to 4"),
        (HEADER, "line 2 repeats the header"),
    ] {
        let error = read(format!("{HEADER}{row}")).unwrap_err();
        assert!(error.contains(expected), "{row}: {error}");
    }
}

#[test]
fn a_cell_of_several_lines_is_taken_unless_each_line_is_a_row() {
    for cell in ["Main Street 5\nBern, left, top", "ends with a break\n"] {
        let progress = read(format!("id,paid,guestName\n1,1,\"{cell}\"\n"));
        assert_eq!(progress.map(|progress| progress.rows), Ok(1), "{cell}");
    }
}

#[test]
fn a_file_that_cannot_be_read_gets_a_message_with_the_cause() {
    let cases: &[(&[u8], &str)] = &[
        (b"PK\x03\x04\x14\0\xff", "save the sheet as \"CSV UTF-8\""),
        (b"id,guestName,paid\n1,Zo\xeb,1\n", "line 2 has bytes that are not UTF-8"),
        (b"i\0d\0,\0", "UTF-16 without a byte order mark"),
        (b"id,guestName,paid\r1,a,1\r", "a CR without an LF"),
        (b"1,a,1\n2,b,1\n", "it has no header"),
        (b"1,a,1\nid,guestName,paid\n", "line 1 stands above the header"),
        (b"id,guestName,paid,sum\n", "line 1: the column 'sum' is no argument"),
        (b"id,guestName\n", "the column 'paid' is missing"),
        (b"id,ID,guestName,paid\n", "two columns are named 'id'"),
        (b"id,guestName,paid,\n1,a,1,x\n", "'x' stands in a column without a name"),
        (b"id, guestName, paid\n1, a, 1\n", "remove the spaces after separators"),
        (b"{\"id\":1}\n{\"id\":2,}\n", "line 2, column 9: each line must be one JSON object"),
        (b"[\n{\"id\":1}\n]\n", "each line must be one JSON object"),
    ];
    for (file, expected) in cases {
        let error = read(*file).unwrap_err();
        assert!(error.contains(*expected), "{error}");
    }
}

#[test]
fn an_endless_row_is_refused() {
    let start = || Cursor::new(format!("{HEADER}1,\""));
    for (byte, expected) in [(b'x', "has over 1048576 bytes"), (b'\n', "is not closed")] {
        let mut rows = open(start().chain(repeat(byte))).unwrap();
        assert!(rows.batch(1).is_empty());
        let error = format!("{:#}", rows.end().unwrap_err());
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_batch_of_long_rows_has_fewer_of_them() {
    let row = format!("1,{},1,,\n", "x".repeat(200_000));
    let mut rows = open(Cursor::new(HEADER.to_owned() + &row.repeat(9))).unwrap();
    assert_eq!(rows.batch(1000).len(), 2);
    assert_eq!(rows.skip_to(8).unwrap().map(|progress| progress.rows), Some(8));
    assert_eq!(rows.batch(1000).len(), 1);
    assert_eq!(rows.skip_to(10).unwrap(), None);
}
