//! The digest by which the state knows the content of a metadata document. The check of the
//! internal catalog also hashes rows with it.

use siphasher::sip128::{Hasher128, SipHasher13};

/// Returns the digest of a document: SipHash-1-3 with 128 bits and the key zero. It finds a damaged
/// or replaced file, and costs little for documents of many megabytes. It is no protection from
/// somebody who may write to the warehouse, because he could change the tables' data as well.
pub fn digest(document: &[u8]) -> [u8; 16] {
    let mut hasher = SipHasher13::new();
    std::hash::Hasher::write(&mut hasher, document);
    hasher.finish128().as_bytes()
}

/// Returns a digest as text, for example as the `ETag` of a table.
pub fn text(digest: &[u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(*digest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_never_change() {
        assert_eq!(text(&digest(b"")), "0db4d9615d9334210333fb31d05e1cb9");
        assert_eq!(text(&digest(b"{}")), "b68336fcb272762d968369b82640f495");
    }
}
