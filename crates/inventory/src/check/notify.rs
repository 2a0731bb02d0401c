//! The keys `notify`, `heartbeat`, `quiet_hours` and `messages_per_day`. No message here quotes an address.

use super::Checker;
use crate::located_value::value;
use crate::notify::{
    Address, AddressKey, AddressReader, AddressSource, MESSAGES_PER_DAY, Notify, ShellCommand, Target,
    TargetKey,
};
use crate::serve::window;
use crate::{Diagnostic, Located, SecretSource, Spot};

/// Programs that print a secret. As a target, they would succeed without sending anything.
const PASSWORD_MANAGERS: [&str; 7] = ["pass", "gopass", "op", "bw", "rbw", "secret-tool", "keepassxc-cli"];

impl Checker<'_> {
    pub(super) fn notify(&mut self) -> Notify {
        let file = self.file;
        let targets = file.notify.iter().flat_map(|targets| &targets.0);
        let forms = "write an address, `{file: PATH}`, `{env: NAME}` or `{command: \"pass show ping\"}`";
        Notify {
            targets: targets.filter_map(|target| self.message_target(target)).collect(),
            heartbeat: file
                .heartbeat
                .as_ref()
                .and_then(|key| self.address_source(key, Address::read_plain, forms)),
            quiet_hours: file.quiet_hours.as_ref().filter(|text| !text.eq_ignore_ascii_case("never")).map(
                |text| {
                    self.require(
                        text,
                        window(text).is_some(),
                        "is not a span between two different times of the day",
                        "write `\"22:00-07:00\"`, or `never`",
                    )
                },
            ),
            messages_per_day: file.messages_per_day.as_ref().map_or(MESSAGES_PER_DAY, |limit| {
                if limit.value == 0 {
                    self.error(limit, "skep could not send any message", "use 1 or more, or remove `notify`");
                }
                value(limit)
            }),
        }
    }

    fn message_target(&mut self, target: &Spot<TargetKey>) -> Option<Target<AddressSource>> {
        let key = match &target.value {
            TargetKey::Command(command) => return Some(self.message_command(target, command)),
            TargetKey::Url(key) => target.with(key.clone()),
        };
        let forms = "write an address, `{file: PATH}` or `{env: NAME}` with an address, or `{command: COMMAND}`; \
             each with a space after the colon, and without other keys";
        let source = self.address_source(&key, Address::read, forms)?;
        if matches!(&source, AddressSource::Written(address) if address.has_secret()) {
            let help = "put it into a file outside git, and write `{file: PATH}` here";
            self.report_hidden(Diagnostic::warning(
                target,
                "anyone who can read this file can use this address",
                help,
            ));
        }
        if let AddressSource::Written(address) = &source
            && let Some((message, help)) = address.doubt()
        {
            self.report_hidden(Diagnostic::warning(target, message, help));
        }
        Some(Target::Url(source))
    }

    fn message_command(&mut self, at: &impl Located, command: &ShellCommand) -> Target<AddressSource> {
        if command.0.trim().is_empty() {
            self.error(at, "the command is empty", "write one that reads a message from its standard input");
        } else if command.program().is_some_and(|program| PASSWORD_MANAGERS.contains(&program)) {
            let help = "if it prints an address, write `{url: {command: COMMAND}}`";
            self.warn(at, "this command gets the messages, and skep ignores what it prints", help);
        }
        Target::Command(command.clone())
    }

    fn address_source(
        &mut self,
        key: &Spot<AddressKey>,
        read: AddressReader,
        forms: &str,
    ) -> Option<AddressSource> {
        match &key.value {
            AddressKey::Source(SecretSource::File(path)) => {
                return Some(AddressSource::Secret(SecretSource::File(self.local_path(&key.with(path)))));
            }
            AddressKey::Source(source) => return Some(AddressSource::Secret(source.clone())),
            AddressKey::Text(text) => match read(text) {
                Ok(address) => return Some(AddressSource::Written(address)),
                Err(help) => self.report_hidden(Diagnostic::error(key, "skep cannot use this address", help)),
            },
            AddressKey::Unusable => self.error(key, "this is neither an address nor its source", forms),
        }
        None
    }

    /// An alias points at its anchor, which may stand where nothing is blacked out.
    fn report_hidden(&mut self, problem: Diagnostic) {
        self.problems.push(Diagnostic { secret: true, ..problem });
    }
}
