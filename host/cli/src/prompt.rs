//! Asks for a password on the terminal, without showing it.

use std::fs::File;
use std::io::{self, Read, Write};

use anyhow::{Context, anyhow};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};

use super::Exit;

/// Maximum length of a password in bytes.
const BYTES_MAX: usize = 1 << 10;
/// The bytes that the terminal sends for Ctrl-C, Ctrl-D and Ctrl-U, and for the key that deletes.
const INTERRUPT: u8 = 0x03;
const END: u8 = 0x04;
const CLEAR: u8 = 0x15;
const DELETE: [u8; 2] = [0x08, 0x7f];

/// Asks for the password of a user. Returns `None` if the command has no terminal.
pub async fn password(user: &str) -> Result<Option<String>, Exit> {
    let Ok(terminal) = File::options().read(true).write(true).open("/dev/tty") else {
        return Ok(None);
    };
    let question = format!("Password for {user}: ");
    let read = tokio::task::spawn_blocking(move || ask(&terminal, &question)).await?;
    let typed = read.context("cannot read the password")?;
    let typed = typed.ok_or_else(|| anyhow!("interrupted"))?;
    Ok(Some(String::from_utf8(typed).context("the password is not valid UTF-8")?))
}

fn ask(mut terminal: &File, question: &str) -> io::Result<Option<Vec<u8>>> {
    let silent = Silent::new(terminal)?;
    terminal.write_all(question.as_bytes())?;
    let line = read_line(terminal);
    drop(silent);
    terminal.write_all(b"\n")?;
    line
}

/// Reads a line. Returns `None` if the user interrupts it.
fn read_line(mut input: impl Read) -> io::Result<Option<Vec<u8>>> {
    let (mut line, mut typed) = (Vec::new(), [0]);
    while input.read(&mut typed)? > 0 {
        match typed[0] {
            b'\r' | b'\n' => return Ok(Some(line)),
            INTERRUPT | END => return Ok(None),
            CLEAR => line.clear(),
            byte if DELETE.contains(&byte) => {
                // Removes a whole character of UTF-8.
                while line.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {}
            }
            byte if line.len() < BYTES_MAX => line.push(byte),
            _ => return Err(io::Error::other(format!("it has more than {BYTES_MAX} bytes"))),
        }
    }
    Ok(None)
}

/// A terminal that shows nothing of what is typed, and sends Ctrl-C as a byte. A signal would end
/// the program and leave the terminal like this.
struct Silent<'a> {
    terminal: &'a File,
    before: Termios,
}

impl<'a> Silent<'a> {
    fn new(terminal: &'a File) -> io::Result<Self> {
        let before = tcgetattr(terminal)?;
        let mut silent = before.clone();
        silent.make_raw();
        tcsetattr(terminal, OptionalActions::Flush, &silent)?;
        Ok(Self { terminal, before })
    }
}

impl Drop for Silent<'_> {
    fn drop(&mut self) {
        // Nothing helps if the terminal is gone.
        let _ = tcsetattr(self.terminal, OptionalActions::Now, &self.before);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_line_is_edited_before_it_is_sent() {
        let typed = |bytes: &[u8]| {
            let line = read_line(bytes).unwrap();
            line.map(|line| String::from_utf8(line).unwrap())
        };
        assert_eq!(typed(b"secret\x03"), None);
        assert_eq!(typed(b"no end"), None);
        assert_eq!(typed(b"\r").as_deref(), Some(""));
        assert_eq!(typed("sä\x7fecret\n".as_bytes()).as_deref(), Some("secret"));
        assert_eq!(typed(b"wrong\x15\x7fright\r").as_deref(), Some("right"));
        assert!(read_line(io::repeat(b'x')).is_err());
    }
}
