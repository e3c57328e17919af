//! Lists the declarations in the header of the SDK for C.

use crate::Lines;
use crate::source::only;

/// Modules define the functions whose names begin so.
const REQUIRED: &str = "machine_";

pub fn list(header: &str) -> Lines {
    let code = header.split("/*").map(|part| part.split_once("*/").map_or(part, |(_, code)| code));
    let code = code.collect::<String>().replace("\\\n", " ");
    let (directives, code): (Vec<_>, Vec<_>) = code.lines().partition(|line| line.starts_with('#'));
    let macros = directives.iter().filter_map(|line| line.strip_prefix("#define "));
    let macros = macros.filter_map(|definition| definition.split([' ', '(']).next());
    let mut lines: Lines = macros.map(|name| format!("c define {name}")).collect();
    let mut required = Vec::new();
    for declaration in declarations(&code.join(" ")) {
        let body = declaration.split_once('{').and_then(|(_, rest)| rest.rsplit_once('}'));
        if let Some((members, name)) = body {
            let is_enum = declaration.split(' ').take(2).any(|word| word == "enum");
            lines.extend(if is_enum { constants(members) } else { fields(name.trim(), members) });
        } else if let Some((head, parameters)) = declaration.split_once('(') {
            let (result, name) = split_name(head);
            let types = parameters.trim_end_matches(')').split(',').map(|it| split_name(it).0);
            let types = types.collect::<Vec<_>>().join(", ");
            lines.insert(format!("c function {name}({types}) -> {result}"));
            required.extend(name.starts_with(REQUIRED).then(|| name.to_owned()));
        } else {
            lines.insert(format!("c {declaration}"));
        }
    }
    lines.insert(format!("c modules define {}", only(required)));
    lines
}

/// Splits code at the semicolons outside of braces.
fn declarations(code: &str) -> Vec<String> {
    let mut depth = 0;
    let parts = code.split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ';' && depth == 0
    });
    let parts = parts.map(|part| part.split_whitespace().collect::<Vec<_>>().join(" "));
    parts.filter(|part| !part.is_empty()).collect()
}

/// Splits a declarator into its type and its name.
fn split_name(declarator: &str) -> (&str, &str) {
    let declarator = declarator.trim();
    let (of, name) = declarator.split_at(declarator.rfind([' ', '*']).map_or(0, |at| at + 1));
    (of.trim(), name)
}

fn constants(members: &str) -> Lines {
    let (mut next, mut lines) = (0_i64, Lines::new());
    for member in members.split(',').map(str::trim).filter(|member| !member.is_empty()) {
        let (name, value) = match member.split_once(" = ") {
            Some((name, value)) => (name, value.parse().expect("a constant is a decimal number")),
            None => (member, next),
        };
        lines.insert(format!("c constant {name} = {value}"));
        next = value + 1;
    }
    lines
}

/// Lists fields with their places, on which initialisers without names depend.
fn fields(name: &str, members: &str) -> Lines {
    let mut lines = Lines::new();
    for member in members.split(';').filter(|member| !member.trim().is_empty()) {
        let (of, _) = split_name(member.split(',').next().unwrap_or_default());
        for (_, field) in member.split(',').map(split_name) {
            let place = lines.len() + 1;
            lines.insert(format!("c struct {name} field {place:02} {field}: {of}"));
        }
    }
    lines
}

#[test]
fn a_header_is_listed_without_comments_and_names_of_parameters() {
    let header = "/* a; b */\n#define M(x) x\nenum { A, B = 3, C };\n\
                  typedef struct {\n int a, b;\n} s;\nvoid *machine_f(const s *at,\n int n);";
    let expected = [
        "c constant A = 0",
        "c constant B = 3",
        "c constant C = 4",
        "c define M",
        "c function machine_f(const s *, int) -> void *",
        "c modules define only {machine_f}",
        "c struct s field 01 a: int",
        "c struct s field 02 b: int",
    ];
    assert_eq!(Vec::from_iter(list(header)), expected);
}
