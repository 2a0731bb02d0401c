//! apt through this computer: Debian's own packages, and those of a small repository over HTTPS.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use super::{OUTSIDE, Site};
use crate::common::registry;
use crate::support::Run;

/// skep's own file keeps unattended upgrades from the engine.
const APT: &str = "find /etc/apt /var/lib/apt -type f ! -path '*/lists/*' ! -name extended_states ! -name 51skep-engine | sort | xargs sha256sum";

pub(super) fn without_a_line() {
    let mut site = Site::new("noline");
    site.bench.grow(3, false);
    let rest = format!(
        "engine: {{options: {{insecure-registries: ['{}']}}}}\nstacks: {{web: {{files: [web.yml]}}}}\n",
        site.registry
    );
    registry::publish(&site.bench, OUTSIDE, "app/1", "1");
    site.stack(&format!("{}/app:1", site.registry));
    for node in ["n2", "n3"] {
        site.cut_off(node);
        site.bench.on(node, "rm -rf /var/lib/apt/lists/*");
    }
    let before = site.bench.on("n2", APT);
    site.bench.inventory(&[("n2", "manager")], &rest);
    site.skep("up --yes --download direct").exits(1).says("/etc/resolv.conf");
    from_a_bundle(&site);

    site.bench.inventory(&[("n2", "manager"), ("n3", "worker")], &rest);
    with_a_connection_that_breaks(&site);
    site.runs(&["n2", "n3"], "1");
    site.skep("plan --exit-code").exits(0);
    for node in ["n2", "n3"] {
        assert_eq!(site.bench.on(node, APT), before, "on {node}");
        // The lists have the names of the real sources.
        site.bench
            .on(node, "apt-cache policy docker.io | grep -q ' http' && ! ls /var/lib/apt/lists | grep skep");
    }
}

fn from_a_bundle(site: &Site) {
    site.skep("bundle web.yml").exits(2).says("is not a file of `skep bundle`");
    let inventory = fs::read_to_string(site.bench.inventory_path()).unwrap();
    let other =
        format!("nodes:\n  nas: {{address: {}, port: 9, role: worker}}\n", site.bench.address(OUTSIDE));
    let with_other = inventory.replace("nodes:\n", &other);
    fs::write(site.bench.inventory_path(), with_other).unwrap();
    site.skep("bundle site.tar").exits(0).prints(" packages, 1 image, ").says("nas did not answer");
    fs::write(site.bench.inventory_path(), inventory).unwrap();
    site.bench
        .on("n2", "! command -v dockerd && ! ls /var/lib/apt/lists/*_dists_* && ! ls -d /var/lib/apt/skep*");
    // This computer can download nothing without its cache.
    let mut up = site.command("up --yes --bundle site.tar");
    let up = Run::of(&up.env("XDG_CACHE_HOME", site.bench.file("web.yml")).output().unwrap());
    up.exits(0).prints("the classic image store of n2");
    site.runs(&["n2"], "1");
    site.skep("plan --exit-code --bundle site.tar").exits(0);
}

/// skep chooses the way by itself.
fn with_a_connection_that_breaks(site: &Site) {
    let slow = "tc qdisc add dev $(ip -o route | awk '/ src / {print $3; exit}') root tbf rate 100kbit burst 2000 latency 1s";
    site.bench.on("n3", slow);
    let mut child = site.command("up --yes --json").stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("fetching package lists")));
    let cut = "until ss -Htn state established '( dport != :22 and sport != :22 )' | grep -q 127.0.0.1; do sleep 0.05; done
        kill -9 $(ss -Hltnp src 127.0.0.1 | grep -o 'sshd[^,]*,pid=[0-9]*' | cut -d= -f2)
        tc qdisc del dev $(ip -o route | awk '/ src / {print $3; exit}') root";
    site.bench.on("n3", cut);
    let rest: Vec<_> = lines.collect();
    assert!(child.wait().unwrap().success(), "{rest:#?}");
    assert!(rest.iter().any(|line| line.contains("the download was interrupted")), "{rest:#?}");
}

/// Builds `hello` in this version with this text, and lists it.
const PUBLISH: &str = r#"publish() { cd /srv/apt; mkdir -p /tmp/hello/DEBIAN; echo $2 >/tmp/hello/hello
    printf 'Package: hello\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: x\n' $1 >/tmp/hello/DEBIAN/control
    dpkg-deb -b /tmp/hello hello_$1.deb
    (cat /tmp/hello/DEBIAN/control; echo Filename: hello_$1.deb; echo Size: $(stat -c %s hello_$1.deb)
        echo SHA256: $(sha256sum <hello_$1.deb | cut -c-64)) >Packages; }"#;

const SERVER: &str = "import http.server as h, ssl
s = h.ThreadingHTTPServer(('', 8443), h.SimpleHTTPRequestHandler); c = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
c.load_cert_chain('/srv/tls.pem'); s.socket = c.wrap_socket(s.socket, server_side=True); s.serve_forever()";

/// Only this computer trusts the repository's certificate, and the nodes cannot reach it.
pub(super) fn upgrades(site: &Site) {
    let Site { bench, .. } = site;
    start_repository(site);
    let publish = |words: &str| bench.on(OUTSIDE, &format!("{PUBLISH}; publish {words}"));
    let upgrade = |more: &str| {
        let mut command = site.command(&format!("upgrade system --yes{more}"));
        Run::of(&command.env("SSL_CERT_FILE", bench.file("ca.pem")).output().unwrap())
    };
    let source = format!("deb [trusted=yes] https://{}:8443/ ./", bench.address(OUTSIDE));
    for node in ["n2", "n3"] {
        let sources = format!("rm -f /etc/apt/sources.list.d/*; echo '{source}' >/etc/apt/sources.list");
        bench.on(node, &format!("{sources}; mkdir /srv/apt; {PUBLISH}; publish 1 one; dpkg -i hello_1.deb"));
    }
    publish("1+deb2 two");
    upgrade("").exits(0);
    assert_eq!(["n2", "n3"].map(|node| bench.on(node, "cat /hello")), ["two\n"; 2]);
    assert_eq!(bench.on(OUTSIDE, "grep -c 'GET /hello_1%2bdeb2.deb' /srv/apt.log"), "1\n");

    // The repository replaces a package that the cache has, and keeps its name.
    publish("3 three");
    upgrade(" --limit n2").exits(0);
    publish("3 other");
    upgrade(" --limit n3").exits(0);
    assert_eq!(bench.on("n3", "cat /hello"), "other\n");

    // apt still checks what it gets.
    publish("4 four");
    bench.on(OUTSIDE, "printf XX | dd of=/srv/apt/hello_4.deb bs=1 seek=300 conv=notrunc");
    upgrade(" --limit n3").exits(1).says("Hash Sum mismatch").says(":8443/hello_4.deb").never("skep://");
    assert_eq!(bench.on("n3", "cat /hello"), "other\n");
}

fn start_repository(Site { bench, .. }: &Site) {
    let new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
    let certificates = format!(
        "{new} -subj /CN=authority -keyout ca.key -out ca.pem && {new} -subj /CN=repository -CA ca.pem -CAkey ca.key \
         -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:{} -keyout tls.key -out tls.crt && cat tls.key tls.crt",
        bench.address(OUTSIDE)
    );
    fs::write(bench.file("tls.pem"), crate::support::sh(&certificates, &bench.file(""))).unwrap();
    bench.copy(&bench.file("tls.pem"), OUTSIDE, "/srv/tls.pem");
    let unit = "-p WorkingDirectory=/srv/apt -p StandardError=file:/srv/apt.log";
    bench.on(OUTSIDE, &format!("mkdir /srv/apt; systemd-run -q {unit} python3 -c \"{SERVER}\""));
    bench.settles_to(OUTSIDE, "ss -Hltn 'sport = :8443' | wc -l", "1");
}
