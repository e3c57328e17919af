//! Runs `make bench`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
