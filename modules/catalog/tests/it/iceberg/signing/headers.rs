//! The headers that a signature covers, and the files that only the catalog writes.

use super::*;

#[test]
fn the_signature_of_an_upload_covers_its_digest_and_type() {
    let headers = json!({ "Content-MD5": ["a=="], "Content-Type": ["a/b"], "Range": ["bytes=0-"] });
    let both = ["content-md5", "content-type"];
    // Java's library uses the signature of a read again, for requests with other headers.
    for (method, query, covered) in
        [("PUT", "", &both[..]), ("POST", "?uploads", &both), ("GET", "", &[]), ("HEAD", "", &[])]
    {
        let wish = with(wish(method, &format!("{FILE}{query}")), "headers", headers.clone());
        let signed = sign(&client(), ORDERS, &wish).unwrap();
        assert_eq!(Vec::from_iter(signed.headers.keys()), covered, "{method}");
    }
}

#[test]
fn no_writer_replaces_a_metadata_file() {
    let mut client = client();
    let file = client.pointer();
    for (method, query, status) in
        [("PUT", "", Some(403)), ("POST", "?uploads", Some(403)), ("GET", "", None)]
    {
        assert_eq!(sign(&client, ORDERS, &wish(method, &format!("{file}{query}"))).err(), status);
    }
}
