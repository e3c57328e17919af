#![allow(clippy::unwrap_used)]
use std::fmt::Debug;

use super::*;
use crate::{codec, versioned};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Cents(i64);
codec!(struct Cents(number));

#[derive(Debug, Clone, PartialEq)]
struct Account {
    owner: String,
    balance: Cents,
    tags: Vec<String>,
}
codec!(struct Account { owner, balance, tags });

#[derive(Debug, Clone, PartialEq)]
enum Command {
    Open { account: Account, note: Option<String> },
    Move(u32, u64),
    Audit,
}
codec!(enum Command { 0 = Open { account, note }, 1 = Move(from, to), 7 = Audit });

/// Checks the bytes of a value, and that no other length can be decoded.
fn assert_golden<T: Codec + PartialEq + Debug>(value: T, bytes: &[u8]) {
    assert_eq!(value.pack(), bytes);
    assert_eq!(T::unpack(bytes).as_ref(), Ok(&value));
    for length in 0..bytes.len() {
        assert_eq!(T::unpack(&bytes[..length]), Err(DecodeError::Short), "{value:?}, {length}");
    }
    assert_eq!(T::unpack(&[bytes, &[0]].concat()), Err(DecodeError::Trailing), "{value:?}");
}

#[test]
fn the_encodings_never_change() {
    assert_golden(7u8, &[7]);
    assert_golden(300u16, &[0xac, 2]);
    assert_golden(u32::MAX, &[0xff, 0xff, 0xff, 0xff, 0x0f]);
    assert_golden(u64::MAX, &[[0xff; 9].as_slice(), &[1]].concat());
    assert_golden(-2i64, &[3]);
    assert_golden(i64::MIN, &[[0xff; 9].as_slice(), &[1]].concat());
    assert_golden(1.0f64, &[0, 0, 0, 0, 0, 0, 0xf0, 0x3f]);
    assert_golden(true, &[1]);
    assert_golden(String::from("ab"), b"\x02ab");
    assert_golden(Bytes::from_static(b"ab"), b"\x02ab");
    assert_golden(vec![0u8, 9], &[2, 0, 9]);
    assert_golden([0u8, 9], &[0, 9]);
    assert_golden(Some(5u64), &[1, 5]);
    assert_golden(None::<u64>, &[0]);
    assert_golden(vec![1u64, 2], &[2, 1, 2]);
    assert_golden((1u64, String::from("a")), &[1, 1, b'a']);
    assert_golden(BTreeMap::from([(2u64, true), (1, false)]), &[2, 1, 0, 2, 1]);
    assert_golden(BTreeSet::from([Cents(2), Cents(-1)]), &[2, 1, 4]);
    let account = Account { owner: "ann".into(), balance: Cents(-3), tags: vec!["x".into()] };
    let open = Command::Open { account, note: Some("n".into()) };
    assert_golden(open, b"\x00\x03ann\x05\x01\x01x\x01\x01n");
    assert_golden(Command::Move(1, 2), &[1, 1, 2]);
    assert_golden(Command::Audit, &[7]);
}

#[test]
fn bytes_that_no_value_has_are_refused() {
    assert_eq!(Command::unpack(&[2]), Err(DecodeError::Unknown(2)));
    assert_eq!(bool::unpack(&[2]), Err(DecodeError::Range));
    assert_eq!(u16::unpack(&65_536u64.pack()), Err(DecodeError::Range));
    assert_eq!(u32::unpack(&u64::MAX.pack()), Err(DecodeError::Range));
    assert_eq!(String::unpack(&[1, 0xff]), Err(DecodeError::Utf8));
}

#[test]
fn a_list_longer_than_its_input_is_refused_before_allocation() {
    let count = u64::MAX.pack();
    assert_eq!(Vec::<u64>::unpack(&count), Err(DecodeError::Short));
    assert_eq!(Vec::<u8>::unpack(&count), Err(DecodeError::Short));
    assert_eq!(BTreeMap::<u64, u64>::unpack(&count), Err(DecodeError::Short));
}

#[test]
fn bytes_share_the_memory_of_a_shared_input_only() {
    let packed = Bytes::from(vec![Bytes::from_static(b"ab")].pack());
    let shared = Vec::<Bytes>::unpack_shared(&packed).unwrap();
    assert_eq!(shared[0].as_ptr(), packed[2..].as_ptr());
    let copied = Vec::<Bytes>::unpack(&packed).unwrap();
    assert_ne!(copied[0].as_ptr(), packed[2..].as_ptr());
    assert_eq!(copied, shared);
}

#[derive(Debug, PartialEq)]
struct First {
    size: u64,
}
codec!(struct First { size });

#[derive(Debug, PartialEq)]
struct Second {
    name: String,
    size: u64,
}
versioned!(struct Second { 2 = { name, size }, was 1 = First });

impl From<First> for Second {
    fn from(First { size }: First) -> Self {
        Self { name: "unnamed".into(), size }
    }
}

#[test]
fn every_version_is_read_and_the_newest_is_written() {
    assert_golden(Second { name: "n".into(), size: 9 }, b"\x02\x01n\x09");
    assert_eq!(Second::unpack(&[1, 7]), Ok(Second { name: "unnamed".into(), size: 7 }));
    assert_eq!(Second::unpack(&[1, 7, 7]), Err(DecodeError::Trailing));
    assert_eq!(Second::unpack(&[3, 0]), Err(DecodeError::Unknown(3)));
}
