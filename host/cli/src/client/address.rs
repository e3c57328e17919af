//! Reads endpoints as people type them, and recognises the answers of a wrong port.

use std::net::Ipv6Addr;

use quorate::types::Address;
use tonic::{Code, Status};

use super::HTTPS;

/// The default of `rpc_port`.
const RPC_PORT: u16 = 9020;
/// The defaults of a frontend's other ports.
const OTHER_PORTS: [(&str, &str); 4] = [
    (":9030", "MySQL clients"),
    (":8030", "HTTP clients"),
    (":8181", "HTTP clients of modules"),
    (":9010", "other frontends"),
];
/// Parts of the errors with which a call ends if the port speaks no gRPC.
const NO_GRPC: [&str; 6] = [
    "h2 protocol error: http2 error",
    "transport error",
    "connection error",
    "operation was canceled",
    "grpc-status header missing",
    "invalid compression flag",
];

/// Returns an endpoint as `host:port` or `https://host:port`. An empty one, as after a comma at the
/// end of a list, stays empty.
pub fn parse(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(String::new());
    }
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let scheme = match scheme.to_ascii_lowercase().as_str() {
        "http" | "grpc" => "",
        "https" | "grpcs" => HTTPS,
        _ => return Err(format!("an endpoint begins with {HTTPS}, http:// or its host")),
    };
    let rest = rest.trim_end_matches('/');
    let bracketed = rest.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host = bracketed.filter(|host| host.parse::<Ipv6Addr>().is_ok()).unwrap_or(rest);
    let address = match Address::is_host(host) {
        true => Ok(Address { host: host.to_owned(), port: RPC_PORT }),
        false => rest.parse::<Address>(),
    };
    address.map(|address| format!("{scheme}{address}")).map_err(|_| {
        "write host, host:rpc_port or [IPv6 address]:rpc_port, with commas between several"
            .to_owned()
    })
}

/// Returns the reason why an endpoint cannot be used, with a remark if its port is usually another
/// one than `rpc_port`.
pub fn explain(endpoint: &str, reason: &str) -> String {
    match OTHER_PORTS.iter().find(|(port, _)| endpoint.ends_with(*port)) {
        Some((_, users)) => {
            format!("{reason} (this port is usually for {users}; rpc_port is usually {RPC_PORT})")
        }
        None => reason.to_owned(),
    }
}

/// Returns the text of an error that no frontend has sent, with advice if the port can be wrong.
pub fn failure(status: &Status) -> String {
    let message = status.message();
    let is_other_service = status.code() == Code::Unimplemented && message.is_empty();
    if !is_other_service && !NO_GRPC.iter().any(|part| message.contains(*part)) {
        return message.to_owned();
    }
    let text = if is_other_service { "the call is unknown there" } else { message };
    format!(
        "no answer of a frontend ({text}). If it runs, check that --endpoints names its rpc_port \
         (usually {RPC_PORT}) and not its MySQL or HTTP port, with {HTTPS} if it requires TLS"
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use clap::{Arg, Args, Command, CommandFactory, FromArgMatches};

    use super::*;
    use crate::client::Endpoints;

    #[test]
    fn endpoints_are_read_as_people_type_them() {
        for (typed, wanted) in [
            (" fe1:9021 ", "fe1:9021"),
            ("fe1", "fe1:9020"),
            ("http://10.0.0.1:9021/", "10.0.0.1:9021"),
            ("HTTPS://fe1.example.com/", "https://fe1.example.com:9020"),
            ("::1", "[::1]:9020"),
            ("[::1]", "[::1]:9020"),
            ("https://[fd00::1]:9021", "https://[fd00::1]:9021"),
            (" ", ""),
        ] {
            assert_eq!(parse(typed).unwrap(), wanted);
        }
        for typed in ["fe1:", "fe1:x", "fe1:70000", "a b", "a;b", "mysql://a", "a/v1", "[a]"] {
            assert!(parse(typed).is_err(), "{typed}");
        }
    }

    #[test]
    fn empty_places_of_a_list_name_no_frontend() {
        let listed = |text: &str| {
            let command = Endpoints::augment_args(Command::new("test"));
            let found = command.get_matches_from(["test", "--endpoints", text]);
            Endpoints::from_arg_matches(&found).unwrap().listed().ok()
        };
        assert_eq!(listed(",fe1, ,fe2:1,").unwrap(), ["fe1:9020", "fe2:1"]);
        assert_eq!(listed(","), None);
    }

    #[test]
    fn only_a_port_that_can_be_wrong_is_doubted() {
        assert!(explain("fe1:9030", "no answer").contains("MySQL"));
        assert_eq!(explain("fe1:19030", "no answer"), "no answer");
        assert!(failure(&Status::unimplemented("")).contains("rpc_port"));
        assert_eq!(failure(&Status::not_found("no such module")), "no such module");
    }

    #[test]
    fn all_commands_that_call_a_cluster_name_it_in_the_same_way() {
        let mut program = crate::Arguments::command();
        program.build();
        let (mut waiting, mut callers) = (vec![&program], 0);
        while let Some(command) = waiting.pop() {
            waiting.extend(command.get_subcommands());
            let name = command.get_name();
            let find = |long: &str| command.get_arguments().find(|it| it.get_long() == Some(long));
            for other in ["server", "servers", "endpoint", "frontend", "address", "url", "uri"] {
                assert!(find(other).is_none(), "{name} has --{other}");
            }
            // `dev` logs in to the cluster that it starts.
            if find("endpoints").is_some() || (find("token-file").is_some() && name != "dev") {
                let variable = find("endpoints").and_then(Arg::get_env);
                assert_eq!(
                    variable.and_then(|it| it.to_str()),
                    Some("QUORATE_ENDPOINTS"),
                    "{name}"
                );
                callers += 1;
            }
        }
        assert!(callers >= 10, "only {callers} commands call a cluster");
    }
}
