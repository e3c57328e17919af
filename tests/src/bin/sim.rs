//! Runs `make sim`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
