//! Decides what is sent for each statement of a script that was written for MySQL's client.

use anyhow::bail;

use super::commands::{self, Command};
use super::script::Statement;
use super::variables::Variables;

/// The state of a script.
#[derive(Default)]
pub struct Plan {
    variables: Variables,
}

impl Plan {
    /// Returns the statement to send, if there is one. A module other than the catalog can have
    /// statements such as `STATUS`, so it gets all commands as they are written.
    ///
    /// # Errors
    /// If the statement needs a MySQL client.
    pub fn step(
        &mut self,
        statement: Statement,
        is_for_catalog: bool,
    ) -> anyhow::Result<Option<Statement>> {
        match commands::of(&statement.text).filter(|_| is_for_catalog) {
            Some(Command::Statement(text)) => Ok(Some(Statement { text, ..statement })),
            Some(Command::Nothing) => Ok(None),
            Some(Command::Missing(name)) => {
                bail!("{name} is a command of MySQL's client; this script needs a MySQL client")
            }
            None => Ok(self.variables.follow(&statement.text)?.then_some(statement)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::input::Input;
    use super::*;

    /// Returns the statements that are sent, or the error.
    fn sent(script: &str, is_for_catalog: bool) -> String {
        let read = || {
            let mut input = Input::new(script.as_bytes(), false);
            let (mut plan, mut sent) = (Plan::default(), Vec::new());
            while let Some(line) = input.next_line()? {
                for statement in line.statements {
                    sent.extend(plan.step(statement, is_for_catalog)?.map(|it| it.text));
                }
            }
            anyhow::Ok(sent.join("|"))
        };
        read().unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn commands_of_the_client_need_no_semicolon() {
        for (script, wanted) in [
            ("-- a\nuse shop -- it's; ours\nb;", "use shop|b"),
            ("USE `a;b`\r\nb", "USE `a;b`|b"),
            (
                "\\u lake.shop\nuse 'a b'\nuse a-b;\nconnect c\n",
                "USE lake.shop|USE `a b`|USE `a-b`|USE c",
            ),
            ("USE lake\n  .d;\nUSE lake.\nd;", "USE lake\n.d|USE lake.\nd"),
            ("use\nshop;\nuse a\n;", "use\nshop|use a"),
            ("SELECT a,\nstatus\nFROM t\nUSE x;", "SELECT a,\nstatus\nFROM t\nUSE x"),
            ("warnings\nnowarning;\n\\W\n\\#\ncharset utf8mb4\nprompt it's\nb;", "b"),
            (
                "DELIMITER ;;\na;;\ndelimiter $$\nb '$$' c$$ d\n$$\nDELIMITER ;\ne$$;",
                "a|b '$$' c|d|e$$",
            ),
            ("/*M!999999\\- enable the sandbox mode */\nuse a\nb;", "use a|b"),
        ] {
            assert_eq!(sent(script, true), wanted, "{script}");
        }
        assert_eq!(sent("STATUS;\nCLEAR;\nSOURCE a;", false), "STATUS|CLEAR|SOURCE a");
    }

    #[test]
    fn settings_that_were_saved_are_not_put_back() {
        for (save, back) in [
            ("/*!40103 SET @OLD=@@TIME_ZONE */", "/*!40103 SET TIME_ZONE=@old */"),
            ("SET @a=@@AUTOCOMMIT, @@AUTOCOMMIT=0", "SET AUTOCOMMIT=@a"),
            ("SET @a = @@SESSION.SQL_LOG_BIN", "SET @@SESSION.SQL_LOG_BIN = @a"),
            ("SET @a=@@SQL_MODE", "SET SQL_MODE=IFNULL(@a, '')"),
        ] {
            let other = "GRANT r TO 'u'@'a', v@a";
            assert_eq!(
                sent(&format!("{save};\n{back};\n{other};"), true),
                format!("{save}|{other}")
            );
        }
    }

    #[test]
    fn all_else_needs_a_mysql_client() {
        for script in [
            "source other.sql\na;",
            "\\. other.sql;",
            "\\! echo it's\n",
            "status;",
            "connect a other-host\n",
            "charset latin1\n",
            "a \\c\nb;",
            "DELIMITER #\na#",
            "SET @a = 1; SELECT @A;",
            "SET @a = 1; SET @a = @a + 1;",
            "SET @a = '+02:00'; SET time_zone = @a;",
            "SET @a = @@module; SET module = @a;",
            "SET @a = @@GLOBAL.query_timeout; SET GLOBAL query_timeout = @a;",
        ] {
            assert!(sent(script, true).ends_with("needs a MySQL client"), "{script}");
        }
    }
}
