//! Runs `make prove-lake`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
