//! Reads values from the XML answers of the services that issue keys.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

/// Returns the text of the first element with this name.
pub fn element(xml: &str, name: &str) -> Option<String> {
    let mut reader = Reader::from_str(xml);
    loop {
        match reader.read_event().ok()? {
            Event::Start(tag) if tag.local_name().as_ref() == name => {
                let text = reader.read_text(tag.name()).ok()?;
                return Some(unescape(text.trim()).ok()?.into_owned());
            }
            Event::Eof => return None,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_found_however_the_service_writes_it() {
        for xml in [
            "<A><Key>a+b</Key></A>",
            "\u{feff}<?xml version=\"1.0\"?><A><Key xmlns=\"n\"> a&#43;b </Key></A>",
            "<!-- <Key>old</Key> --><n:A><KeyId>id</KeyId><n:Key>a+b</n:Key></n:A>",
        ] {
            assert_eq!(element(xml, "Key").as_deref(), Some("a+b"), "{xml}");
        }
        assert_eq!(["", "no XML", "<Key>cut"].map(|xml| element(xml, "Key")), [None, None, None]);
    }
}
