//! Lists the services and messages of gRPC, from their descriptors.

use std::path::Path;

use crate::{Lines, source};

fn compile(folder: &Path) -> protox::Compiler {
    let mut compiler = protox::Compiler::new([folder]).expect("the folder exists");
    compiler.open_files(source::files(folder, "proto")).expect("the files are valid");
    compiler
}

pub fn list(folder: &Path) -> Lines {
    let (pool, mut lines) = (compile(folder).descriptor_pool(), Lines::new());
    for service in pool.services() {
        for method in service.methods() {
            let stream = |is_stream: bool| if is_stream { "stream " } else { "" };
            lines.insert(format!(
                "proto rpc {}({}{}) returns ({}{})",
                method.full_name(),
                stream(method.is_client_streaming()),
                method.input().full_name(),
                stream(method.is_server_streaming()),
                method.output().full_name()
            ));
        }
    }
    for message in pool.all_messages() {
        lines.insert(format!("proto message {}", message.full_name()));
        for field in message.fields() {
            let (name, number, kind) = (field.full_name(), field.number(), field.kind());
            let repeated = if field.is_list() || field.is_map() { "repeated " } else { "" };
            let oneof = field.containing_oneof().map(|oneof| format!(" in {}", oneof.name()));
            let oneof = oneof.unwrap_or_default();
            lines.insert(format!("proto field {name} = {number}: {repeated}{kind:?}{oneof}"));
        }
    }
    for choice in pool.all_enums() {
        for value in choice.values() {
            let (name, number) = (value.name(), value.number());
            lines.insert(format!("proto enum {}.{name} = {number}", choice.full_name()));
        }
    }
    lines
}
