//! Reads the content of configs and secrets from the sources that the compose file names.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::process::{Command, ExitStatus, Output, Stdio};

use secrecy::{ExposeSecret, SecretSlice};
use skep_agent::host::Fault;
use skep_base::user_file;
use skep_inventory::Diagnostic;
use skep_stack::convert::{Content, FileObject};
use skep_stack::load::Project;

/// The largest config that engines accept, in bytes.
const LARGEST_CONFIG: usize = 1_023_999;

/// The largest secret that engines accept, in bytes.
const LARGEST_SECRET: usize = 511_999;

/// The first bytes of files that age encrypted, in binary and in text form.
const AGE: [&[u8]; 2] = [b"age-encryption.org/v1", b"-----BEGIN AGE ENCRYPTED FILE-----"];

/// The exit code of SOPS if no key fits.
const SOPS_LACKS_KEY: i32 = 128;

/// The ends of names by which SOPS knows a format.
const SOPS_ENDINGS: [&str; 5] = [".yaml", ".yml", ".json", ".env", ".ini"];

/// Reads the content of a config or secret. Runs age or SOPS, with the user's own keys, for files that they encrypted.
///
/// # Errors
/// Fails if the content cannot be read, is empty or is too large. The message never shows the content.
pub async fn read(
    project: &Project,
    object: &FileObject,
    is_secret: bool,
) -> Result<SecretSlice<u8>, Diagnostic> {
    let odd = |message: String, help: &str| Diagnostic::error(&object.place, message, help);
    let bytes = of_any_size(project, object).await?;
    let largest = if is_secret { LARGEST_SECRET } else { LARGEST_CONFIG };
    match bytes.expose_secret().len() {
        0 if matches!(object.content, None | Some(Content::Driver)) => Ok(bytes),
        0 => Err(odd(format!("`{}` is empty", object.name), "engines refuse empty configs and secrets")),
        length if length > largest => {
            let help = "put the file on a share or into the image";
            Err(odd(format!("`{}` has {length} bytes; engines accept at most {largest}", object.name), help))
        }
        _ => Ok(bytes),
    }
}

/// The content of a config or secret of a Compose project. Unlike one of a swarm, it may be empty or large.
pub async fn of_any_size(project: &Project, object: &FileObject) -> Result<SecretSlice<u8>, Diagnostic> {
    let odd = |message: String, help: &str| Diagnostic::error(&object.place, message, help);
    let bytes = match object.content.as_ref() {
        None | Some(Content::Driver) => return Ok(Vec::new().into()),
        Some(Content::Text(text)) => text.clone().into_bytes(),
        Some(Content::Variable(name)) => match project.variables.get(name) {
            Some(value) => value.clone().into_bytes(),
            None => {
                let help = "set it in the environment, in `.env` or in a file for `--env-file`";
                return Err(odd(format!("the variable `{name}` is not set"), help));
            }
        },
        Some(Content::Command(command)) => output_of_script(command)
            .await
            .map_err(|why| odd(format!("the command {why}"), "run the command yourself to see why"))?,
        Some(Content::File(path)) => {
            let read = user_file::read(path);
            let read = read
                .map_err(|error| odd(format!("cannot read {}: {error}", path.display()), "check the path"))?;
            // The connections must stay alive while the user types a passphrase.
            let (path, variables) = (path.clone(), project.variables.clone());
            let decrypted = tokio::task::spawn_blocking(move || decrypted(&path, read, &variables)).await;
            let decrypted = decrypted.unwrap_or_else(|error| Err(Fault::new("the decryption", error)));
            decrypted.map_err(|fault| {
                odd(format!("{} {}", fault.what, fault.cause), &fault.help.unwrap_or_default())
            })?
        }
    };
    Ok(bytes.into())
}

/// The variable with the path of `serve.age_key`.
pub const INVENTORY_KEY: &str = "SKEP_AGE_KEY";

const NAME_KEYS: &str = "name the file with your key in `serve.age_key` and run `skep up`; without `serve`, name it in the \
                         variable `SOPS_AGE_KEY_FILE`";

/// Runs age or SOPS, if one of them has encrypted these bytes of a file.
pub fn decrypted(
    path: &Path,
    bytes: Vec<u8>,
    variables: &BTreeMap<String, String>,
) -> Result<Vec<u8>, Fault> {
    let variable = |name: &str| variables.get(name).cloned();
    let is_there = |keys: &String| Path::new(keys).exists();
    if AGE.iter().any(|start| bytes.starts_with(start)) {
        let home = || variable("HOME").map(|home| format!("{home}/.config/sops/age/keys.txt"));
        let own = variable("AGE_IDENTITY").or_else(|| variable("SOPS_AGE_KEY_FILE")).or_else(home);
        let mut age = Command::new("age");
        for keys in own.iter().cloned().chain(variable(INVENTORY_KEY)).filter(is_there) {
            age.args(["--identity", &keys]);
        }
        if age.get_args().len() == 0 {
            return Err(
                Fault::new("age", format!("has no keys in {}", own.unwrap_or_default())).help(NAME_KEYS)
            );
        }
        return output(age.arg("--decrypt").arg(path)).map_err(|why| why.fault("age"));
    }
    let Some(format) = sops_format(&bytes) else { return Ok(bytes) };
    // SOPS knows a format only by the end of the name, and would take `db.env.enc` for a binary file.
    let is_named = SOPS_ENDINGS.iter().any(|ending| path.to_string_lossy().ends_with(ending));
    let types = ["--input-type", format, "--output-type", format].into_iter().filter(|_| !is_named);
    let keys = ["SOPS_AGE_KEY_FILE", INVENTORY_KEY].into_iter().filter_map(variable).find(is_there);
    let mut sops = Command::new("sops");
    sops.args(types).arg("--decrypt").arg(path).envs(keys.map(|keys| ("SOPS_AGE_KEY_FILE", keys)));
    output(&mut sops).map_err(|why| match why {
        Unsuccessful::Ended(status) if status.code() == Some(SOPS_LACKS_KEY) => {
            Fault::new("sops", "has no key for it").help(NAME_KEYS)
        }
        Unsuccessful::Missing => Fault::new("sops", why)
            .help("install sops: this file is encrypted with it; `skep serve` needs it in /usr/local/bin of its manager"),
        why => why.fault("sops"),
    })
}

/// The format of a file that SOPS encrypted, as SOPS names it. SOPS adds a section with a checksum (`mac`) of all values.
fn sops_format(bytes: &[u8]) -> Option<&'static str> {
    if let Ok(serde_json::Value::Object(keys)) = serde_json::from_slice(bytes) {
        keys.get("sops")?["mac"].as_str().filter(|mac| mac.starts_with("ENC["))?;
        return Some(if keys.len() == 2 && keys.contains_key("data") { "binary" } else { "json" });
    }
    let text = std::str::from_utf8(bytes).ok()?;
    let has = |start: &str| text.lines().any(|line| line.replace(' ', "").starts_with(start));
    match () {
        () if text.contains("\nsops:") && has("mac:ENC[") => Some("yaml"),
        () if text.contains("\n[sops]") && has("mac=ENC[") => Some("ini"),
        () => text.contains("\nsops_mac=ENC[").then_some("dotenv"),
    }
}

/// Why a program has given no output. It has printed its own words already.
#[derive(Debug, thiserror::Error)]
enum Unsuccessful {
    #[error("is not installed")]
    Missing,
    #[error("cannot be run: {0}")]
    Unstarted(io::Error),
    #[error("ended with {0}")]
    Ended(ExitStatus),
}

impl Unsuccessful {
    fn fault(self, program: &str) -> Fault {
        let help = matches!(self, Self::Missing)
            .then(|| format!("install {program}: this file is encrypted with it"));
        Fault { help, ..Fault::new(program, self) }
    }
}

/// Runs a program and returns its output. The program may ask for a passphrase on the terminal.
fn output(command: &mut Command) -> Result<Vec<u8>, Unsuccessful> {
    printed(command.stdin(Stdio::inherit()).stderr(Stdio::inherit()).output())
}

/// The same for a command of the user, which may never end.
async fn output_of_script(script: &str) -> Result<Vec<u8>, Unsuccessful> {
    let mut shell = tokio::process::Command::new("sh");
    let child = shell.args(["-c", script]).stdout(Stdio::piped()).kill_on_drop(true).spawn();
    printed(async { child?.wait_with_output().await }.await)
}

fn printed(output: io::Result<Output>) -> Result<Vec<u8>, Unsuccessful> {
    let output = output.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Unsuccessful::Missing,
        _ => Unsuccessful::Unstarted(error),
    })?;
    if output.status.success() { Ok(output.stdout) } else { Err(Unsuccessful::Ended(output.status)) }
}

#[cfg(test)]
mod tests {
    use skep_stack::load::{Request, load};

    use super::*;

    async fn read_as(content: Content, is_secret: bool) -> Result<Vec<u8>, String> {
        let project = load(&Request {
            environment: [("SET".to_owned(), "sesame".to_owned())].into(),
            ..Request::default()
        });
        let object = FileObject {
            name: "demo_key".to_owned(),
            content: Some(content),
            labels: serde_json::Value::Null,
            driver: serde_json::Value::Null,
            place: Default::default(),
        };
        let read = read(&project, &object, is_secret).await;
        read.map(|bytes| bytes.expose_secret().to_vec()).map_err(|problem| problem.message)
    }

    #[tokio::test]
    async fn content_comes_from_each_source_whole() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), b"a\nb\xff\n").expect("written");
        for (content, bytes) in [
            (Content::Text("x\n".into()), b"x\n".to_vec()),
            (Content::Variable("SET".into()), b"sesame".to_vec()),
            (Content::Command("printf 'a\\nb'".into()), b"a\nb".to_vec()),
            (Content::File(file.path().into()), b"a\nb\xff\n".to_vec()),
        ] {
            assert_eq!(read_as(content.clone(), true).await, Ok(bytes), "{content:?}");
        }
    }

    #[tokio::test]
    async fn limits_are_those_of_engines() {
        let text = |length: usize| Content::Text("x".repeat(length));
        assert!(
            read_as(text(1_023_999), false).await.is_ok() && read_as(text(1_024_000), false).await.is_err()
        );
        assert!(read_as(text(511_999), true).await.is_ok() && read_as(text(512_000), true).await.is_err());
        assert!(read_as(text(0), true).await.expect_err("empty").contains("is empty"));
    }

    #[tokio::test]
    async fn a_failure_never_shows_the_content() {
        let told =
            read_as(Content::Command("echo sesame; exit 3".into()), true).await.expect_err("it failed");
        assert!(told.contains("exit status: 3") && !told.contains("sesame"), "{told}");
        let unset = read_as(Content::Variable("GONE".into()), true).await.expect_err("not set");
        assert!(unset.contains("`GONE` is not set"), "{unset}");
    }

    #[test]
    fn files_of_sops_are_known() {
        for (text, format) in [
            ("a: ENC[x]\nsops:\n    mac: ENC[AES]\n", Some("yaml")),
            (r#"{"a": "ENC[x]", "sops": {"mac": "ENC[x]"}}"#, Some("json")),
            (r#"{"data":"ENC[x]","sops":{"mac":"ENC[x]"}}"#, Some("binary")),
            ("A=ENC[x]\nsops_mac=ENC[x]", Some("dotenv")),
            ("[a]\nb = ENC[x]\n\n[sops]\nmac      = ENC[x]\n", Some("ini")),
            ("a: 1\nsops: x", None),
            (r#"{"sops": 1}"#, None),
        ] {
            assert_eq!(sops_format(text.as_bytes()), format, "{text}");
        }
    }

    #[test]
    fn a_missing_program_is_not_a_missing_key() {
        let fault = output(&mut Command::new("skep-no-such-program")).unwrap_err().fault("age");
        assert_eq!(fault.to_string(), "age: is not installed");
        assert!(fault.help.is_some_and(|help| help.starts_with("install age")));
        assert_eq!(output(&mut Command::new("false")).unwrap_err().fault("age").help, None);
    }
}
