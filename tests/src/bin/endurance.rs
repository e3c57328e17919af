//! Runs `make endurance`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
