//! `skep lab demo`: sets up a swarm on throwaway nodes, and prints each command as a user would type it.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use skep_base::atomic;
use skep_lab::{Lab, LabUser, Spec};

use crate::cli::{lab, status, up};
use crate::run::driver::Goal;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::stack::deploy;
use crate::run::stack::options::Deploy;

/// Makes an image from the node's own perl, which every Debian has.
const IMAGE: &str =
    "cd / && tar -ch usr/bin/perl usr/lib/*/perl-base $(ldd usr/bin/perl | grep -o '/lib[^ ]*') 2>/dev/null |
    docker import --change 'ENV PATH=/usr/bin' - skep-demo:1";

/// The files of the web page.
const PAGE: [(&str, &str); 3] = [
    ("page.yml", include_str!("demo/page.yml")),
    ("server.pl", include_str!("demo/server.pl")),
    ("page.html", include_str!("demo/page.html")),
];

/// A share, for nodes whose kernel supports NFS.
const SHARE: &str = "
# Added by the demo: a directory of n1, mounted on the others.
shares:
  shared:
    server: n1
    path: /srv/shared
    clients: [NETWORK]
    options: [rw, sync, no_subtree_check, all_squash, anonuid=1000, anongid=1000]
    mount: {at: /mnt/shared}
";

pub(super) async fn run(common: &Common, name: &str, nodes: u8) -> Result<u8, Failure> {
    let printer = common.printer();
    printer.note(&format!("$ skep lab up -n {nodes} --name {name}"));
    let spec = Spec {
        packages: &[],
        name: name.to_owned(),
        nodes: nodes.into(),
        machines: Vec::new(),
        engine: false,
        login: LabUser::Root,
        release: None,
    };
    let blocking = common.clone();
    let lab = tokio::task::spawn_blocking(move || lab::up(&blocking, &spec));
    let lab = lab.await.map_err(Failure::failed)??;
    printer.note(&share(&lab)?);

    let inventory = lab.inventory();
    let common = Common { inventory: inventory.clone(), yes: true, ..common.clone() };
    let say = |command: &str| printer.note(&format!("\n$ skep -i {} {command}", inventory.display()));
    say("plan");
    let planned = up::plan(&common, up::Plan::default()).await?;
    say("up --yes");
    let first = up::run(&common, up::Up::default(), Goal::Apply).await?;
    say("up --yes   # once more: nothing to do");
    let second = up::run(&common, up::Up::default(), Goal::Apply).await?;
    let (served, page) = serve_page(&common, &lab, &say).await?;
    say("status");
    let shown = status::run(&common, &Default::default()).await?;

    let skep = this_program();
    printer.note(&format!(
        "\nThe nodes keep running. To look around:\n  {skep} lab ssh --name {name} n1 docker node ls\n  {skep} -i {} status\n\
         To remove them:\n  {skep} lab down --name {name}\n\n{page}",
        inventory.display()
    ));
    Ok([planned, first, second, served, shown].into_iter().find(|code| *code != exit::OK).unwrap_or(exit::OK))
}

/// Deploys a web page, and loads it from one node. Returns the exit code and a line about the page.
async fn serve_page(common: &Common, lab: &Lab, say: &impl Fn(&str)) -> Result<(u8, String), Failure> {
    let failed = |error: std::io::Error| Failure::failed(format!("the demo's web page: {error}"));
    for node in lab.nodes() {
        let made = lab.enter(&node.name, &["sh", "-c", IMAGE]).map_err(Failure::failed)?;
        if !made.status.success() {
            let output = String::from_utf8_lossy(&made.stderr).trim().to_owned();
            return Err(failed(std::io::Error::other(output)));
        }
    }
    let inventory = lab.inventory();
    let folder = inventory.with_file_name("page");
    fs::create_dir_all(&folder).map_err(failed)?;
    for (name, text) in PAGE {
        atomic::replace(&folder.join(name), text).map_err(failed)?;
    }
    let file = folder.join("page.yml");
    say(&format!("stack deploy page -c {} --resolve-image never --yes", file.display()));
    let served = deploy::run(common, &Deploy::local("page", file)).await?;
    let address = lab.nodes().first().map(|node| node.address.to_string()).unwrap_or_default();
    let url = format!("http://{address}:8000");
    let title = tokio::task::spawn_blocking(move || title(&format!("{address}:8000"))).await;
    let title = title.map_err(Failure::failed)?.map_err(failed)?;
    Ok((served, format!("{url} answers: {title}")))
}

/// The title of the page at an address.
fn title(address: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let title = answer.split_once("<title>").and_then(|(_, rest)| rest.split_once("</title>"));
    title.map(|(title, _)| title.to_owned()).ok_or_else(|| std::io::Error::other("it is another page"))
}

/// The command that starts this program: its name if a shell finds it, else its path.
fn this_program() -> String {
    let own = std::env::current_exe().unwrap_or_else(|_| "skep".into());
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).any(|folder| folder.join("skep") == own);
    if found { "skep".to_owned() } else { own.display().to_string() }
}

/// Adds a share to the lab's inventory if the kernel supports NFS. The nodes use this computer's kernel. Returns a line
/// about what it did.
fn share(lab: &Lab) -> Result<String, Failure> {
    let path = lab.inventory();
    let failed = |error: std::io::Error| Failure::failed(format!("{}: {error}", path.display()));
    if !kernel_has_nfs() {
        return Ok("this computer's kernel does not support NFS, so the demo has no share".to_owned());
    }
    let text = fs::read_to_string(&path).map_err(failed)?;
    if !text.contains("\nshares:") {
        let share = SHARE.replace("NETWORK", &lab.subnet().to_string());
        atomic::replace(&path, &(text + &share)).map_err(failed)?;
    }
    Ok(format!("added a share to {}", path.display()))
}

/// Whether this computer's kernel can serve and mount NFS now. Nodes in namespaces cannot load modules themselves.
fn kernel_has_nfs() -> bool {
    let known = fs::read_to_string("/proc/filesystems").unwrap_or_default();
    let has = |name: &str| known.lines().any(|line| line.split_whitespace().last() == Some(name));
    has("nfs4") && has("nfsd")
}
