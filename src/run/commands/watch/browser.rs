//! `skep status --web`: shows the live page in a browser on this computer.

use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::process::Stdio;
use std::time::Duration;

use skep_view::report::Printer;
use skep_view::web::{Access, Token};
use skep_watch::details::Watcher;
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::live_page::LivePage;
use super::{ANSWER, Watched};
use crate::run::failure::Failure;
use crate::run::stack::newer_tags::{self, Versioned};
use crate::run::stack::outdated;

/// How often registries are asked for newer images.
const IMAGES: Duration = Duration::from_hours(6);

/// Serves the page until the user stops the command. Port 0 is any free one.
pub(crate) async fn show(watched: &mut Watched<'_>, port: u16) -> Result<(), Failure> {
    let cannot = |error: io::Error| {
        Failure::failed(format!("cannot listen on port {port}: {error}"))
            .help("choose another one with `--port`")
    };
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(cannot)?;
    let (address, token, printer) =
        (socket.local_addr().map_err(cannot)?, Token::new(), watched.run.common.printer());
    let url = token.url(address);
    printer.result(&if printer.json() { serde_json::json!({ "url": url }).to_string() } else { url });
    printer.note("the page is at this address until you press Ctrl-C");
    let _redirect = open_browser(&printer, &token.redirect_page(address));
    let (mut page, mut images_due) = (LivePage::open(socket, Access::Token(token)), Instant::now());
    let mut knows_tags = false;
    loop {
        let judged = watched.judge(ANSWER).await;
        page.reach(
            watched.fleet.sessions.iter().map(|(node, it)| (node.clone(), it.agent_starter())).collect(),
        );
        page.show(watched.monitor.overview(&judged, Watcher::default(), |_| None), &judged);
        let mut newest = None;
        let mut tags = None;
        let ask_registries = async {
            if images_due <= Instant::now()
                && let Some((manager, _)) = &judged.running
                && let Ok(observed) = manager.snapshot().await
            {
                newest = Some(
                    outdated::find(manager, None, &observed, &outdated::Running::of_swarm(&observed))
                        .await
                        .digests,
                );
                // Each check of a tag's architectures counts as a pull, so the page asks only once.
                if !knows_tags {
                    let registries = outdated::registries(manager, None).await;
                    tags = Some(newer_tags::find(&registries, &Versioned::all(&observed, &[])).await.tags);
                    knows_tags = true;
                }
                images_due = Instant::now() + IMAGES;
            }
        };
        if !watched.read_after(async { tokio::join!(page.pause(), ask_registries).0 }).await? {
            return Ok(());
        }
        watched.monitor.newest.extend(newest.into_iter().flatten());
        watched.monitor.tags.extend(tags.into_iter().flatten());
    }
}

/// Other users can read the arguments of a browser, so it gets a private file that leads to the page. Does nothing
/// without a desktop, or in a script.
fn open_browser(printer: &Printer, redirect: &str) -> Option<NamedTempFile> {
    let is_set = |name| std::env::var_os(name).is_some();
    let (program, has_desktop) = match cfg!(target_os = "macos") {
        true => ("open", !is_set("SSH_CONNECTION")),
        false => ("xdg-open", is_set("DISPLAY") || is_set("WAYLAND_DISPLAY")),
    };
    (has_desktop && printer.live()).then_some(())?;
    let mut file = tempfile::Builder::new().prefix("skep-").suffix(".html").tempfile().ok()?;
    file.write_all(redirect.as_bytes()).ok()?;
    let mut opener = tokio::process::Command::new(program);
    // In a group of its own, the browser outlives Ctrl-C.
    opener.arg(file.path()).process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    opener.spawn().ok().map(|_| file)
}
