//! Turns the places in the bundled script into the files and lines of its author.

use quorate_guest::Data;

/// The name under which QuickJS knows the bundle.
pub const BUNDLE: &std::ffi::CStr = c"bundle";
/// The number of functions that a trace shows. The host cuts a traced line at 1 KiB.
const FRAMES_MAX: usize = 8;

/// The part of a source map that errors need. The build writes it.
#[derive(Default, Data)]
pub struct SourceLines {
    files: Vec<SourceFile>,
    /// Four numbers for each place at which another line of the source begins: line and column in
    /// the bundle, the position in `files`, and the line in that file. All but the position count
    /// from 1. The places are in the order of the bundle.
    places: Vec<u32>,
}

#[derive(Data)]
struct SourceFile {
    path: String,
    owner: Owner,
}

#[derive(Clone, Copy, PartialEq, Eq, Data)]
enum Owner {
    Author,
    /// The lines of a package are left out, because they would make the module much larger.
    Package,
    Sdk,
}

impl SourceLines {
    /// Returns the text for an exception, in the form in which the host knows a panic. `stack` is
    /// the property of an `Error`, with a line such as `at transfer (bundle:77:46)` for each
    /// function.
    pub fn report(&self, message: &str, stack: &str) -> String {
        let mut frames: Vec<_> = stack.lines().filter_map(|line| self.frame(line)).collect();
        frames.dedup();
        let own = frames.iter().find(|(owner, ..)| *owner == Owner::Author);
        let place = own.map_or("the script", |(_, _, place)| place);
        let mut report = format!("panicked at {place}:\n{message}");
        if frames.len() > 1 {
            for (_, function, place) in frames.iter().take(FRAMES_MAX) {
                report += &format!("\n    at {function} ({place})");
            }
        }
        report
    }

    /// Returns whether a stack is that of a package which runs its own top level.
    pub fn is_start_of_package(&self, stack: &str) -> bool {
        // With this function, the bundle runs a package in CommonJS, at the line of the import.
        let within = stack.lines().take_while(|line| !line.trim().starts_with("at __require"));
        let owners = Vec::from_iter(within.filter_map(|line| Some(self.frame(line)?.0)));
        !owners.is_empty() && !owners.contains(&Owner::Author)
    }

    /// Returns owner, function and place of one line of a stack, unless it is of no interest.
    fn frame<'l>(&self, line: &'l str) -> Option<(Owner, &'l str, String)> {
        let (function, place) = line.trim().strip_prefix("at ")?.rsplit_once(" (")?;
        let place = place.strip_prefix(BUNDLE.to_str().ok()?)?.trim_matches([':', ')']);
        let (line, column) = place.split_once(':')?;
        let wanted = [line.parse::<u32>().ok()?, column.parse().ok()?];

        let (places, _) = self.places.as_chunks::<4>();
        let after = places.partition_point(|place| place[..2] <= wanted[..]);
        let [_, _, file, line] = places[after.checked_sub(1)?];
        let SourceFile { path, owner } = &self.files[file as usize];
        match owner {
            Owner::Author => Some((*owner, function, format!("{path}:{line}"))),
            Owner::Package => Some((*owner, function, path.clone())),
            Owner::Sdk => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_begins_at_the_innermost_line_of_the_author() {
        let file = |path: &str, owner| SourceFile { path: path.to_owned(), owner };
        let lines = SourceLines {
            files: vec![
                file("sdk/table.ts", Owner::Sdk),
                file("zod", Owner::Package),
                file("src/a.ts", Owner::Author),
            ],
            places: vec![1, 1, 0, 0, 10, 1, 1, 0, 20, 1, 2, 5, 20, 9, 2, 6],
        };
        let stack = "    at put (bundle:3:1)\n    at parse (bundle:15:7)\n    at map (native)\n    \
                     at <anonymous> (bundle:20:9)\n    at run (bundle:20:8)\n";
        let expected = "panicked at src/a.ts:6:\nError: no\n    at parse (zod)\n    \
                        at <anonymous> (src/a.ts:6)\n    at run (src/a.ts:5)";
        assert_eq!(lines.report("Error: no", stack), expected);
        assert_eq!(lines.report("7", "at (x)\nat f (bundle:0:0)"), "panicked at the script:\n7");
    }
}
