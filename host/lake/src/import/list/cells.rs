//! Splits a line of CSV, or of a table that a client of SQL has drawn.
//!
//! The crate `csv` has one kind of quote and a separator of one byte. It takes no blanks before a
//! quote, and does not report a quote that stays open.

/// The separators in the order in which they are tried. A blank stands for any run of blanks.
pub const SEPARATORS: [char; 6] = ['\t', '|', '│', ';', ',', ' '];

/// Returns the cells without their quotes and outer blanks, or `None` if a double quote is not
/// closed. A name such as `"a"."b"` keeps its quotes.
pub fn split(line: &str, separator: char) -> Option<Vec<String>> {
    let is_padding = |c: char| c.is_whitespace() && (c != separator || c == ' ');
    let is_end = |c: char| c == separator || separator == ' ' && c.is_whitespace();
    let mut rest = line.trim_matches(is_padding);
    if ['|', '│'].contains(&separator) {
        let framed = rest.strip_prefix(separator).and_then(|it| it.strip_suffix(separator));
        rest = framed.unwrap_or(rest);
    }
    let mut cells = Vec::new();
    loop {
        rest = rest.trim_start_matches(is_padding);
        let mut cell = String::new();
        if let Some(quote) = rest.chars().next().filter(|first| ['"', '\'', '`'].contains(first)) {
            let ends_cell = |after: &str| {
                after.starts_with(is_end)
                    || after.trim_start_matches(is_padding).chars().next().is_none_or(is_end)
            };
            match quoted(rest, quote) {
                Some((_, after)) if after.starts_with('.') => {
                    cell += &rest[..rest.len() - after.len()];
                    rest = after;
                }
                Some((inside, after)) if quote == '"' || ends_cell(after) => {
                    (cell, rest) = (inside, after)
                }
                None if quote == '"' => return None,
                // An apostrophe can begin a note.
                _ => {}
            }
        }
        let next = rest.split_once(is_end);
        cell += next.map_or(rest, |(part, _)| part);
        cells.push(cell.trim().to_owned());
        let Some((_, after)) = next else { return Some(cells) };
        rest = after;
    }
}

/// Returns the text between the quote at the beginning and its closing one, and the rest.
pub fn quoted(mut rest: &str, quote: char) -> Option<(String, &str)> {
    let mut text = String::new();
    // Two quotes in a row stand for one.
    while let Some(inside) = rest.strip_prefix(quote) {
        let (part, after) = inside.split_once(quote)?;
        text += part;
        text.extend(after.starts_with(quote).then_some(quote));
        rest = after;
    }
    Some((text, rest))
}

/// Returns the number of cells that are not empty.
pub fn filled(cells: &[String]) -> usize {
    cells.iter().filter(|cell| !cell.is_empty()).count()
}
