//! Generates the client of the system that the benchmark compares with.

fn main() -> anyhow::Result<()> {
    println!("cargo:rerun-if-changed=src/bench/etcd.proto");
    let etcd = protox::compile(["etcd.proto"], ["src/bench"])?;
    tonic_prost_build::configure().build_server(false).compile_fds(etcd)?;
    Ok(())
}
