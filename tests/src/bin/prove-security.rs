//! Runs `make prove-security`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
