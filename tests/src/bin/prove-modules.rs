//! Runs `make prove-modules`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
