//! Lists the names that a package in TypeScript exports.

use crate::Lines;

/// `index` is the text of the package's entry file, in which each export begins a line.
pub fn list(package: &str, index: &str) -> Lines {
    let mut names = Vec::new();
    for export in format!("\n{index}").split("\nexport ").skip(1) {
        match export.trim_start_matches("type ").strip_prefix('{') {
            Some(group) => {
                let members = group.split('}').next().unwrap_or_default().split(',');
                let members = members.filter_map(|member| member.split_whitespace().next_back());
                names.extend(members.map(str::to_owned));
            }
            None => {
                let mut words = export.split(|c: char| !c.is_alphanumeric() && c != '_');
                names.extend(words.nth(1).map(str::to_owned));
            }
        }
    }
    names.iter().map(|name| format!("typescript {package} {name}")).collect()
}

#[test]
fn declared_and_passed_on_names_are_listed() {
    let index = "export type { A } from \"./a.ts\";\nexport {\n  type B,\n  x as c,\n\
                 } from \"./b.ts\";\ntype Private = 1;\nexport type D<M> = M;\n\
                 export function e(): void;";
    let expected = ["A", "B", "D", "c", "e"].map(|name| format!("typescript sdk {name}"));
    assert_eq!(Vec::from_iter(list("sdk", index)), expected);
}
