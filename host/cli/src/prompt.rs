//! Asks for a password on the terminal, without showing it.

use std::fs::File;

use anyhow::{Context, anyhow};

use super::Exit;

/// Asks for the password of a user. Returns `None` if the command has no terminal.
pub async fn password(user: &str) -> Result<Option<String>, Exit> {
    if File::options().read(true).write(true).open("/dev/tty").is_err() {
        return Ok(None);
    }
    let question = format!("Password for {user}: ");
    let typed = tokio::task::spawn_blocking(move || rpassword::prompt_password(question)).await?;
    // After Ctrl-D, the cursor is still on the line of the question.
    let typed =
        typed.inspect_err(|_| super::table::print_error("")).context("cannot read the password")?;
    // The library puts this character in the place of invalid bytes.
    if typed.contains(char::REPLACEMENT_CHARACTER) {
        return Err(anyhow!("the password is not valid UTF-8; set the terminal to UTF-8").into());
    }
    Ok(Some(typed))
}
