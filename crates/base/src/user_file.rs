//! Reads the small files that users name: inventories, keys, logins, addresses.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The most bytes of such a file. Without a limit, a device such as /dev/zero would be read until the memory ends.
const LARGEST: u64 = 16 << 20;

/// Reads a file, a pipe or a device.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(LARGEST + 1).read_to_end(&mut bytes)?;
    match bytes.len() as u64 > LARGEST {
        true => Err(io::Error::new(io::ErrorKind::FileTooLarge, "it is larger than 16 MiB")),
        false => Ok(bytes),
    }
}

/// The values in a file that has one on each line, with the numbers of their lines. Comments, quotes and a `NAME=` before
/// a value do not count.
pub fn values(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines =
        text.lines().zip(1..).flat_map(|(line, number)| line.split('\r').map(move |line| (number, line)));
    lines.map(|(number, line)| (number, value(line))).filter(|(_, value)| !value.is_empty())
}

/// The value in one such line. Empty if it has none.
pub fn value(line: &str) -> &str {
    let line = line.trim();
    let line = line.trim_prefix("export ");
    let is_name = |name: &str| name.trim().chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let value =
        line.split_once('=').filter(|(name, _)| is_name(name)).map_or(line, |(_, value)| value.trim());
    let value = if value.starts_with('#') { "" } else { value.split(" #").next().unwrap_or_default().trim() };
    ['"', '\''].iter().find_map(|quote| value.strip_circumfix(*quote, *quote)).unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_the_same_however_it_is_written() {
        let url = "https://a.lan/b?c=d#e";
        let text = format!("# mine\r\n\r\n{url}\r'{url}' # a\nexport URL=\"{url}\"\n  #URL={url}");
        assert_eq!(Vec::from_iter(values(&text)), [(3, url), (3, url), (4, url)]);
    }

    #[test]
    fn an_endless_file_is_refused() {
        assert_eq!(read("/dev/zero".as_ref()).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }
}
