//! Looks at volumes and folders on a node: whether they have files, how many, and how old these are.

use skep_agent::backup::folders::is_remote;
use skep_base::words::shell_word;
use skep_exec::fleet::HostSession;
use skep_volumes::copies::{Measure, Measures};

/// Prints a line for a path: its file system, then its files, their bytes, and the time of the newest. A file server may
/// hang, and a huge folder is only counted in part.
const MEASURE: &str = r#"measure() {
    kind=$(timeout -s KILL 5 stat -f -c %T -- "$1" 2>/dev/null) || { echo; return; }
    timeout -s KILL 20 find -H "$1" -name '*.skep-*' ! -path "$1" -prune -o -type f -printf '%s %T@\n' $2 2>/dev/null |
        awk -v kind="$kind" '{ n++; b += $1; if ($2 > t) t = $2 } END { printf "%s %.0f %.0f %.0f\n", kind, n, b, t }'
}
"#;

/// How much is read.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Depth {
    FirstFile,
    All,
}

/// `paths` has the name of each volume with its path. Returns nothing for a node that does not answer.
pub(crate) async fn measure(session: &HostSession, paths: &[(String, String, Depth)]) -> Measures {
    if paths.is_empty() {
        return Measures::new();
    }
    let call = |(_, path, depth): &(_, String, _)| {
        format!("measure {} {}\n", shell_word(path), if *depth == Depth::All { "" } else { "-quit" })
    };
    let script = paths.iter().map(call).fold(MEASURE.to_owned(), |script, call| script + &call);
    let printed = session.output_of(&script, 1 << 20).await.unwrap_or_default();
    let read = |((name, _, depth), line): (&(String, String, Depth), &str)| {
        let [kind, files, bytes, changed] = Vec::from_iter(line.split(' '))[..] else { return None };
        let bytes = bytes.parse().ok().filter(|_| *depth == Depth::All);
        let measure = Measure {
            bytes,
            files: files.parse().ok()?,
            changed: changed.parse().ok()?,
            is_remote: is_remote(kind),
        };
        Some(((session.node().clone(), name.clone()), measure))
    };
    paths.iter().zip(String::from_utf8_lossy(&printed).lines()).filter_map(read).collect()
}
