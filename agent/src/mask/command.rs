//! Hides passwords in the arguments of a command.

use super::{MASK, is_secret_name, masked};

/// Programs whose short option is followed by a password, by the beginning of their names.
const SHORT: [(&str, &str); 9] = [
    ("curl", "-u"),
    ("curl", "--user"),
    ("mariadb", "-p"),
    ("mongo", "-p"),
    ("mosquitto_", "-P"),
    ("mysql", "-p"),
    ("redis-cli", "-a"),
    ("sshpass", "-p"),
    ("valkey-cli", "-a"),
];

/// The arguments with `***` for values that look secret. An argument with blanks may be a script, and is read as one.
pub fn masked_arguments<T: AsRef<str>>(arguments: &[T]) -> Vec<String> {
    let mut reader = ArgumentReader::default();
    let argument = |text: &str| match reader.secret_follows || text.starts_with('-') {
        true => reader.word(text),
        false => split_script(text).map(|word| reader.word(word)).collect::<Vec<_>>().join(" "),
    };
    arguments.iter().map(AsRef::as_ref).map(argument).collect()
}

/// Splits a script at blanks outside quotes.
fn split_script(script: &str) -> impl Iterator<Item = &str> {
    let mut quote = None;
    let is_gap = move |sign: char| {
        match quote {
            None if sign == '"' || sign == '\'' => quote = Some(sign),
            Some(open) if open == sign => quote = None,
            _ => {}
        }
        quote.is_none() && sign.is_whitespace()
    };
    script.split(is_gap).filter(|word| !word.is_empty())
}

#[derive(Default)]
struct ArgumentReader {
    secret_follows: bool,
    /// The options for passwords of the programs so far.
    short: Vec<&'static str>,
}

impl ArgumentReader {
    fn word(&mut self, word: &str) -> String {
        if std::mem::take(&mut self.secret_follows) && !word.starts_with("--") {
            return MASK.to_owned();
        }
        let program = word.rsplit('/').next().unwrap_or(word);
        self.short
            .extend(SHORT.iter().filter(|(name, _)| program.starts_with(name)).map(|(_, option)| option));
        if let Some(option) = self.short.iter().find(|option| word.starts_with(**option)) {
            self.secret_follows = word == *option;
            return if self.secret_follows { word.to_owned() } else { format!("{option}{MASK}") };
        }
        match word.find(['=', ' ', ':']).map(|at| word.split_at(at + 1)) {
            Some((name, value)) if is_secret_name(name) && !value.is_empty() => {
                return format!("{name}{MASK}");
            }
            Some(_) => {}
            None => self.secret_follows = word.starts_with('-') && is_secret_name(word),
        }
        masked(word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_hidden_and_the_rest_stays() {
        for (arguments, shown) in [
            ("redis-server|--requirepass|a b|--port|1", "redis-server --requirepass *** --port 1"),
            ("--db-password=a b|--no-auth|--debug", "--db-password=*** --no-auth --debug"),
            ("sh|-c|PGPASSWORD='a b' psql && app --token x", "sh -c PGPASSWORD=*** psql && app --token ***"),
            ("mysqladmin|ping|-px", "mysqladmin ping -p***"),
            ("CMD-SHELL|redis-cli -a x ping", "CMD-SHELL redis-cli -a *** ping"),
            (
                "--db=postgres://u:x@db/app|https://h/p?api_key=x&v=1",
                "--db=postgres://***@db/app https://h/p?api_key=***&v=1",
            ),
            ("mkdir|-p|/data", "mkdir -p /data"),
        ] {
            assert_eq!(masked_arguments(&arguments.split('|').collect::<Vec<_>>()).join(" "), shown);
        }
    }
}
