//! The program `quorate`. It runs a frontend, or a command for operators.

fn main() {
    quorate_cli::main()
}
