//! Runs `make prove-ha`.

mod forward;

fn main() -> std::io::Result<()> {
    forward::main()
}
