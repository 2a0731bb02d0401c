//! Shares of servers that are not nodes, such as a NAS: where they are, and the login for SMB.

use std::path::PathBuf;

use skep_agent::resource::file::sha256;

/// A server that is not a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OtherServer {
    /// Its address or host name, without brackets.
    pub address: String,
    /// Whether it is reached over SMB, the protocol of Windows, and not over NFS.
    pub smb: bool,
}

/// Reads `nas.lan:/volume1/media` or `//nas.lan/films`, also with backslashes or as a URL.
pub(super) fn read(text: &str) -> Option<(OtherServer, PathBuf)> {
    let text = text.trim().replace('\\', "/");
    let (protocol, rest) = text.split_once("://").unwrap_or(("", &text));
    let smb = match protocol.to_ascii_lowercase().as_str() {
        "" => text.starts_with("//"),
        "smb" | "cifs" => true,
        "nfs" => false,
        _ => return None,
    };
    let (address, path) = match (protocol, smb) {
        ("", false) => rest.split_once(":/")?,
        _ => rest.trim_start_matches('/').split_once('/')?,
    };
    let path = path.trim_matches('/');
    let address = address.trim_matches(['[', ']']).to_owned();
    let is_address = address.chars().all(|c| c.is_ascii_alphanumeric() || ".-_:%".contains(c));
    let is_path = !path.contains(char::is_control) && !path.split('/').any(|part| part == "..");
    let is_whole = !address.is_empty() && (!smb || !path.is_empty());
    (is_address && is_path && is_whole)
        .then(|| (OtherServer { address, smb }, PathBuf::from(format!("/{path}"))))
}

/// The lines `username=`, `password=` and `domain=` of a file with a login, as mount.cifs(8) needs them.
///
/// Plans and journals contain the file's SHA-256. The last line makes each guess at the password from it slow.
pub(crate) fn credentials(text: &str) -> Result<String, String> {
    let (mut user, mut password, mut domain) = (None, None, None);
    // Old editors end lines with `\r` alone.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    for (number, line) in text.lines().enumerate() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (key, value) = line.split_once('=').unwrap_or((line, ""));
        let place = match key.trim().to_ascii_lowercase().as_str() {
            "username" | "user" => &mut user,
            "password" | "pass" | "passwd" => &mut password,
            "domain" | "dom" | "workgroup" => &mut domain,
            _ => return Err(format!("line {} sets no `username=`, `password=` or `domain=`", number + 1)),
        };
        *place = Some(value.to_owned());
    }
    let (Some(user), Some(password)) = (user, password) else {
        return Err("it needs a line `username=` and a line `password=`".to_owned());
    };
    let domain = domain.map(|domain| format!("domain={}\n", domain.trim())).unwrap_or_default();
    let login = format!("username={}\npassword={password}\n{domain}", user.trim());
    Ok(format!("{login}# {}\n", slow_hash(&login)))
}

/// A hash of a secret from which each guess takes long.
pub(super) fn slow_hash(login: &str) -> String {
    let mut hash = [0; 32];
    let salt = b"skep credentials";
    let made =
        scrypt::Params::new(15, 8, 1).map(|cost| scrypt::scrypt(login.as_bytes(), salt, &cost, &mut hash));
    assert!(matches!(made, Ok(Ok(()))), "these parameters are valid");
    sha256(&hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_read_as_people_write_them() {
        let of = |text: &str| {
            read(text).map(|(server, path)| (server.address, server.smb, path.display().to_string()))
        };
        let is = |address: &str, smb: bool, path: &str| Some((address.to_owned(), smb, path.to_owned()));
        for (text, wanted) in [
            ("nas.lan:/volume1/media", is("nas.lan", false, "/volume1/media")),
            ("192.168.2.9:/", is("192.168.2.9", false, "/")),
            ("[fd00::1]:/srv", is("fd00::1", false, "/srv")),
            ("nfs://nas/srv", is("nas", false, "/srv")),
            ("//nas.lan/films", is("nas.lan", true, "/films")),
            (r"\\NAS\My Films", is("NAS", true, "/My Films")),
            ("SMB://nas/films/new/", is("nas", true, "/films/new")),
            ("//nas", None),
            ("/srv/films", None),
            ("nas.lan", None),
            ("nas:/../etc", None),
            ("ftp://nas/x", None),
        ] {
            assert_eq!(of(text), wanted, "{text}");
        }
    }

    #[test]
    fn logins_are_read_as_editors_save_them() {
        let of =
            |text: &str| credentials(text).map(|text| text.lines().map(str::to_owned).collect::<Vec<_>>());
        for text in [
            "username=pi\npassword= a=b# \n",
            "# NAS\r\n\r\nUser = pi\r\nPASS= a=b# \r\n",
            "user=pi\rpass= a=b# \r",
        ] {
            assert_eq!(of(text).unwrap()[..2], ["username=pi", "password= a=b# "], "{text:?}");
        }
        assert_eq!(of("username=pi\npassword=\ndomain=HOME").unwrap()[2], "domain=HOME");
        assert!(of("username=pi\nhunter2").unwrap_err().starts_with("line 2 sets no"));
        assert!(of("username=pi").is_err());
        assert_ne!(of("username=pi\npassword=a").unwrap()[2], of("username=pi\npassword=b").unwrap()[2]);
    }
}
