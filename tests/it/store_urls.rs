//! Compares how the host, the catalog and the clean-up read the URL of a folder.

use catalog_format::folders;
use quorate::documents::Location;
use quorate_lake::Place;

const SCHEMES: [&str; 12] =
    ["", "", "file:", "file:", "FILE:", "s3:", "S3a:", "s3n:", "abfs:", "gs:", "az:", "hdfs:"];
const SLASHES: [&str; 8] = ["", "/", "/", "/", "/", "//", "//", "///"];
const NAMES: [&str; 16] =
    ["a", "a", "b", "B", "ä", "%20", " ", "c@d", "localhost", "", ".", "..", ":", "?", "\\", "\n"];

/// Returns the same texts in each run. The generator is no library's, which could change.
fn texts() -> impl Iterator<Item = String> {
    let mut seed = 1_u64;
    let mut pick = move |choices: &[&'static str]| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        choices[(seed >> 33) as usize % choices.len()]
    };
    (0..100_000).map(move |number| {
        let scheme = pick(&SCHEMES).to_owned();
        let text = (0..number % 5).fold(scheme, |text, _| text + pick(&SLASHES) + pick(&NAMES));
        // Some reach the limits on depth and length.
        text + &"/x".repeat(if number % 7 == 0 { number % 601 } else { 0 })
    })
}

/// Returns the normal form or the refusal of the host, the catalog and the clean-up.
fn answers(text: &str) -> [Result<String, String>; 3] {
    [
        Location::parse(text).map(|url| url.to_string()).map_err(|failure| failure.message),
        folders::resolve(text).map_err(|refusal| refusal.message),
        Place::parse(text).map(|url| url.to_string()).map_err(|error| error.to_string()),
    ]
}

#[test]
fn all_who_accept_a_url_take_it_for_the_same_place() {
    let mut accepted = 0;
    for text in texts() {
        let [host, catalog, cleanup] = answers(&text);
        let Ok(place) = &cleanup else {
            assert!(host.is_err(), "the host can write {text:?}, and the clean-up cannot name it");
            let is_usable = catalog.is_ok_and(|stored| Location::parse(&stored).is_ok());
            assert!(!is_usable, "a table can own {text:?}, and the clean-up cannot name it");
            continue;
        };
        accepted += usize::from(host.is_ok() && catalog.is_ok());
        for other in [host, catalog].into_iter().chain(answers(place)).flatten() {
            assert_eq!(other, *place, "{text:?}");
        }
    }
    assert!(accepted > 1000, "{accepted}");
}

/// The catalog stores normal forms as keys, and refuses URLs while it applies the log.
#[test]
fn normal_forms_and_refusals_of_urls_never_change() {
    let mut digests = [0_u64; 3];
    for text in texts() {
        for (digest, Ok(answer) | Err(answer)) in digests.iter_mut().zip(answers(&text)) {
            for byte in answer.bytes() {
                *digest = (*digest ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
            }
        }
    }
    assert_eq!(digests, [14308716259413617516, 432682551990951997, 4800152344794883490]);
}
