use super::*;

fn refusal<T: std::fmt::Debug>(result: Result<T, Failure>) -> String {
    let failure = result.expect_err("the text is refused");
    assert!(errors::SYNTAX.is(&failure));
    failure.message.trim_start_matches("syntax error at ").to_owned()
}

#[test]
fn quotes_of_three_kinds_give_their_content() {
    for (written, content) in [
        (r"'it''s \'a\' \\ \n\t\0\Z\% # -- /*'", "it's 'a' \\ \n\t\0\x1a\\% # -- /*"),
        (r#""say ""a"" \"b\" 'c'""#, r#"say "a" "b" 'c'"#),
        (r"`a``b\n;`", r"a`b\n;"),
        ("''", ""),
        ("größe_$1", "größe_$1"),
    ] {
        let mut tokens = Tokens::new(written);
        assert_eq!(tokens.text().as_deref(), Ok(content));
        assert_eq!(tokens.end(), Ok(()));
    }
    assert!(Tokens::new("'a'").name().is_err() && Tokens::new("`a`").string().is_err());
}

#[test]
fn keywords_match_whole_in_any_case_and_between_comments() {
    let mut tokens = Tokens::new("/* a */ if -- b\n Not# c\n/**/EXISTS(<=; -- d");
    assert!(!tokens.accept("IF EXISTS") && !tokens.accept("I"));
    assert!(tokens.accept("IF NOT EXISTS") && tokens.accept("( <="));
    assert_eq!(tokens.end(), Ok(()));
    assert!(!Tokens::new("`if`").accept("IF") && !Tokens::new("äö").accept("ABC"));
    assert!(!Tokens::new("--1").is_at_end() && !Tokens::new("; a").is_at_end());
}

#[test]
fn a_no_break_space_is_a_space_as_it_is_for_the_host() {
    let mut tokens = Tokens::new("CALL\u{a0}put\u{a0}7");
    assert!(tokens.accept("CALL"));
    assert_eq!((tokens.name(), tokens.number()), (Ok("put".to_owned()), Ok(7u8)));
}

#[test]
fn a_number_must_fit_its_type() {
    assert_eq!(Tokens::new("-7,").number(), Ok(-7i64));
    assert_eq!(Tokens::new("+.25e-3").number(), Ok("+.25e-3".to_owned()));
    for written in ["-1", "2.5", "4294967296"] {
        let expected = format!("line 1, column 1: '{written}' is no number of the type u32");
        assert_eq!(refusal(Tokens::new(written).number::<u32>()), expected);
    }
    let expected = "line 1, column 1: expected a number, found '7up'";
    assert_eq!(refusal(Tokens::new("7up").number::<u32>()), expected);
}

#[test]
fn the_rest_stays_as_it_was_written() {
    let mut tokens = Tokens::new("ADD  Bob's #1 ; ");
    assert!(tokens.accept("add"));
    assert_eq!(tokens.rest(), Ok("Bob's #1"));
    assert!(tokens.is_at_end() && Tokens::new(" ;").rest().is_err());
}

#[test]
fn an_error_names_the_place_and_all_that_was_tried_there() {
    let long = "x".repeat(100);
    for (written, found) in [
        ("", "the end of the statement"),
        ("'a", "a quote that is not closed"),
        ("'a\\'", "a quote that is not closed"),
        ("/* a", "a comment that is not closed"),
        ("\"a\"", "the quoted text 'a'"),
        ("?", "'?'"),
        (&long, &format!("'{}..'", &long[..40])),
    ] {
        let text = format!("GET\n ä {written}");
        let mut tokens = Tokens::new(&text);
        assert!(!tokens.accept("PUT") && tokens.accept("GET") && tokens.name().is_ok());
        assert!(!tokens.accept("FOR") && !tokens.accept("/") && !tokens.accept("FOR"));
        let expected = format!("line 2, column 4: expected FOR, '/' or AS OF, found {found}");
        assert_eq!(refusal(tokens.expect("AS OF")), expected);
    }
}

#[test]
fn no_short_text_panics() {
    let letters = ['\'', '`', '\\', '/', '*', '-', ' ', '1', '.', 'e', 'ä', ';'];
    for seed in 0..letters.len().pow(4) {
        let letter = |place| letters[seed / letters.len().pow(place) % letters.len()];
        let text: String = (0..4).map(letter).collect();
        let mut tokens = Tokens::new(&text);
        while tokens.number::<f64>().is_ok() || tokens.text().is_ok() || tokens.accept("-") {}
        let _ = (tokens.rest(), tokens.end());
    }
}
