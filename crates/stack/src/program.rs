//! Volume plugins that are programs beside the engine: how systemd runs them, and how they are installed.

use percent_encoding::percent_decode_str;
use skep_agent::mask::userinfos;
use skep_agent::resource::file::sha256;

/// Where the programs are.
const FOLDER: &str = "/usr/local/lib/skep";

/// Downloads a program if the host does not have it, and starts it. Files are complete before they get their names.
pub const INSTALL: &str = r#"set -e
name=@NAME@ program=@PROGRAM@ sum=@SHA256@
units=/etc/systemd/system
if [ "$(sha256sum 2>/dev/null <"$program" | cut -c-64)" != "$sum" ]; then
    mkdir -p "${program%/*}"
    rm -f "$program.new"
    login=$(mktemp -p /run) && trap 'rm -f "$login"' EXIT
    printf %s @LOGIN@ >"$login"
    set --
    [ ! -s "$login" ] || set -- -o Dir::Etc::netrc="$login"
    /usr/lib/apt/apt-helper -o APT::Sandbox::User=root "$@" download-file @URL@ "$program.new" >/dev/null
    got=$(sha256sum <"$program.new" | cut -c-64)
    [ "$got" = "$sum" ] || { rm "$program.new"; echo "the file has the SHA-256 $got, not $sum" >&2; exit 1; }
    chmod 755 "$program.new"
    mv "$program.new" "$program"
fi
[ -e "$units/skep-plugin-$name.service" ] && is_new= || is_new=yes
printf %s @FIRST_USE@ >"$units/.skep-new" && mv "$units/.skep-new" "$units/skep-plugin-$name-use.service"
printf %s @UNIT@ >"$units/.skep-new" && mv "$units/.skep-new" "$units/skep-plugin-$name.service"
systemctl daemon-reload
systemctl enable --quiet "skep-plugin-$name.service" "skep-plugin-$name-use.service"
systemctl restart "skep-plugin-$name.service"
systemctl start "skep-plugin-$name-use.service" || {
    journalctl -o cat --no-pager -n 4 -u "skep-plugin-$name.service" -u "skep-plugin-$name-use.service" >&2
    sockets=$(cd /run/docker/plugins && echo *.sock) || true
    [ -e "/run/docker/plugins/$name.sock" ] || [ "$sockets" = '*.sock' ] ||
        echo "its name in the inventory must be that of its socket; the node has $sockets" >&2
    if [ "$is_new" ]; then
        systemctl disable --now --quiet "skep-plugin-$name.service" "skep-plugin-$name-use.service"
        systemctl reset-failed "skep-plugin-$name*"
        rm "$units/skep-plugin-$name.service" "$units/skep-plugin-$name-use.service" "$program"
        systemctl daemon-reload
    fi
    exit 1
}
"#;

/// Splits a URL into its address and a line for apt_auth.conf(5), which is empty if it has no login. Every user of a
/// host can read the arguments of a program.
pub fn split_login(url: &str) -> (String, String) {
    let Some(place) = userinfos(url).next() else { return (url.to_owned(), String::new()) };
    let (scheme, login, rest) = (&url[..place.start], &url[place.clone()], &url[place.end + 1..]);
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let [user, password] = [user, password].map(|text| percent_decode_str(text).decode_utf8_lossy());
    // That file cannot hold such a login.
    if [&user, &password].iter().any(|text| text.is_empty() || text.contains(char::is_whitespace)) {
        return (url.to_owned(), String::new());
    }
    let server = rest.split('/').next().unwrap_or(rest);
    (format!("{scheme}{rest}"), format!("machine {scheme}{server} login {user} password {password}\n"))
}

/// Prints a line for each of these programs: its name, the sums of its file and its unit, and whether it runs.
pub fn script(names: &[&str]) -> String {
    let mut script = "sum() { sha256sum 2>/dev/null <\"$1\" | cut -c-64; }\n".to_owned();
    for name in names {
        let (program, unit) = (path(name), format!("skep-plugin-{name}.service"));
        // If its first use has failed, the swarm does not know the plugin. Then it must not count as current.
        let unit_sum =
            format!("systemctl is-failed --quiet skep-plugin-{name}-use || sum /etc/systemd/system/{unit}");
        script += &format!(
            "echo {name} \"$(sum {program})\" \"$({unit_sum})\" \"$(systemctl is-active {unit})\"\n"
        );
    }
    script
}

/// What a host has of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Installation {
    /// Nothing, or an incomplete installation.
    Absent,
    /// Another version, or other arguments.
    Other,
    /// Exactly what is wanted.
    Current,
}

/// Reads what the script printed about a program.
pub fn state(printed: &str, name: &str, program: &str, arguments: &[String]) -> Installation {
    let line = printed.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let words: Vec<_> = line.unwrap_or_default().split(' ').collect();
    match words[..] {
        [own, unit, "active"] if own == program && unit == sha256(units(name, arguments)[0].as_bytes()) => {
            Installation::Current
        }
        [_, _, "active"] => Installation::Other,
        _ => Installation::Absent,
    }
}

/// The path of a program on the nodes.
pub fn path(name: &str) -> String {
    format!("{FOLDER}/{name}")
}

/// The unit that runs a program, and the one that uses it once after each start of the engine. Engines report a program
/// to the swarm only after its first use (moby issue 32480). Each node uses its own volume, because volumes of one name may
/// be the same folder of a server.
pub fn units(name: &str, arguments: &[String]) -> [String; 2] {
    let arguments: String = arguments.iter().map(|argument| format!(" {}", quoted(argument))).collect();
    [
        format!(
            "# Written by skep.\n\
             [Unit]\n\
             Description=Docker volume plugin {name}\n\
             Wants=network-online.target\n\
             After=network-online.target\n\
             Before=docker.service\n\
             \n\
             [Service]\n\
             ExecStart={}{arguments}\n\
             Restart=on-failure\n\
             \n\
             [Install]\n\
             WantedBy=multi-user.target\n",
            path(name)
        ),
        format!(
            "# Written by skep.\n\
             [Unit]\n\
             Description=Let Docker report the volume plugin {name} to the swarm\n\
             After=docker.service skep-plugin-{name}.service\n\
             \n\
             [Service]\n\
             Type=oneshot\n\
             # Docker waits only 15 seconds for a plugin that is still starting.\n\
             ExecStart=sh -c 'for try in 1 2 3 4 5 6 7 8; do \
                 docker volume create -d {name} skep-first-use-%H && exit; \
                 sleep 2; systemctl is-active --quiet skep-plugin-{name} || break; done; exit 1'\n\
             ExecStart=docker volume rm skep-first-use-%H\n\
             \n\
             [Install]\n\
             WantedBy=docker.service\n"
        ),
    ]
}

/// An argument in a unit, where `%`, `$`, `\` and quotes are special.
fn quoted(argument: &str) -> String {
    let escaped = argument.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%").replace('$', "$$");
    format!("\"{escaped}\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_reach_the_program_unchanged() {
        assert_eq!(quoted(r#"a "b" 5% $HOME \n"#), r#""a \"b\" 5%% $$HOME \\n""#);
        let [unit, _] = units("netshare", &["cifs".to_owned(), "--netrc=/root".to_owned()]);
        assert!(
            unit.contains("ExecStart=/usr/local/lib/skep/netshare \"cifs\" \"--netrc=/root\"\n"),
            "{unit}"
        );
    }

    #[test]
    fn a_program_is_current_if_file_unit_and_state_are() {
        let arguments = ["cifs".to_owned()];
        let unit = sha256(units("x", &arguments)[0].as_bytes());
        let seen = |line: &str| state(&format!("xy a b active\n{line}\n"), "x", "abc", &arguments);
        assert_eq!(seen(&format!("x abc {unit} active")), Installation::Current);
        assert_eq!(seen(&format!("x abd {unit} active")), Installation::Other);
        assert_eq!(seen("x abc 1 active"), Installation::Other);
        assert_eq!(seen(&format!("x abc {unit} failed")), Installation::Absent);
        assert_eq!(seen("x   inactive"), Installation::Absent);
    }
}
