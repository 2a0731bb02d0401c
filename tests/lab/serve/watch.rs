//! The live page in a real browser, and messages, while things break on real nodes.

#[path = "../../support/browser.rs"]
mod browser;

use std::env;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Child;
use std::thread;

use browser::Browser;
use skep_lab::Package;

use crate::common::phone::Phone;
use crate::support::{Bench, Test};

pub(super) fn trials() -> Vec<Test> {
    vec![("the_page_and_the_messages_follow_what_breaks", follow)]
}

/// The packages that this computer lacks for the page: a browser, and npm, which fetches axe-core.
pub(crate) fn missing() -> Vec<Package> {
    let has_npm =
        env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|folder| folder.join("npm").exists());
    let needed = [("chromium", browser::command_line(&env::temp_dir()).is_ok()), ("npm", has_npm)];
    needed.into_iter().filter(|(_, is_there)| !is_there).map(|(name, _)| Package { name }).collect()
}

const MARKUP: &str = "<img src=x onerror=alert(1)><b>";
const PASSWORD: &str = "open barley";

fn follow() {
    let bench = Bench::with_engine("watch", 2);
    let phone = Phone::listen(&bench);
    let at = &phone.address;
    let rest = format!(
        "serve: {{on: n1, page: {{password: {{file: password}}}}}}\n\
         notify: ntfy+http://{at}/secret-topic\nheartbeat: http://{at}/beat\nstacks: {{web: {{files: [stack.yml]}}}}\n"
    );
    bench.inventory(&[("n1", "manager"), ("n2", "worker")], &rest);
    fs::write(bench.file("password"), PASSWORD).unwrap();
    for node in ["n1", "n2"] {
        bench.on(
            node,
            "cd /; p='bin/sh bin/sleep'; tar -ch $p $(ldd $p | grep -o '/lib[^ ]*' | sort -u) 2>/dev/null |
             docker import -c 'ENV PATH=/bin' - shell",
        );
    }
    write_stack(&bench, "hunter2");
    bench.skep(&["up", "--yes"]).exits(0).never("secret-topic").never(PASSWORD);
    let address = format!("http://{}:8080", bench.address("n1"));
    bench.skep(&["status"]).exits(0).prints("% of ").prints(&address);

    let mut browser = Browser::start().expect("this computer has a browser");
    from_this_computer(&bench, &mut browser);
    log_in(&bench, &mut browser);
    messages(&bench, &mut browser, &phone);
    faults(&bench, &mut browser);
    assert_eq!(browser.complaints(), [""; 0]);
}

fn write_stack(bench: &Bench, word: &str) {
    let stack = format!(
        "services:
  app:
    image: shell
    command: [sh, -c, 'echo \"hello {MARKUP}\"; echo other; trap exit TERM; sleep 9999 & wait']
    environment: {{GREETING: {word}}}
    ports: ['8080:80']
    deploy: {{mode: global, update_config: {{parallelism: 2, failure_action: rollback, monitor: 1s}}}}\n"
    );
    fs::write(bench.file("stack.yml"), stack).unwrap();
}

/// Ends the command even if the test fails.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// `skep status --web`: use, logs, and a deploy.
fn from_this_computer(bench: &Bench, browser: &mut Browser) {
    let mut command = Running(bench.start(&["status", "--web"]));
    let mut output = BufReader::new(command.0.stdout.take().unwrap()).lines();
    browser.open(&output.next().expect("the address").unwrap());
    browser.wait_until("text('h1') === 'All well' && all('.node .gauges').length === 2");
    browser.wait_until(
        r"all('.tasks tbody tr').filter((row) => /web_app.*iB.*\d %/.test(row.textContent)).length === 2",
    );

    browser.tab_to("[data-logs=web_app]");
    browser.press("Enter");
    browser.wait_until(&format!(
        "text('#lines').split('hello {MARKUP}').length === 3 && ['n1', 'n2'].every((it) => text('#lines').includes(it))"
    ));
    browser.evaluate("one('#search').focus()");
    browser.type_text("HELLO");
    browser.wait_until(
        "one('#lines').innerText.includes('hello') && !one('#lines').innerText.includes('other')",
    );

    write_stack(bench, "hunter3");
    bench.skep(&["stack", "deploy", "web", "--yes"]).exits(0);
    browser.wait_until("/updated.*environment.GREETING changed/s.test(text('#deployments'))");
    // The log goes on with the new tasks.
    browser.wait_until("text('#lines').split('hello').length === 5");
    assert_eq!(browser.evaluate("!/hunter/.test(document.body.outerHTML) && !one('img')"), true);
}

/// Opens the page of `skep serve`. The browser reaches only this computer, so a relay stands between them.
fn log_in(bench: &Bench, browser: &mut Browser) {
    let (relay, node) = (TcpListener::bind("127.0.0.1:0").unwrap(), bench.address("n1"));
    let url = format!("http://{}/", relay.local_addr().unwrap());
    thread::spawn(move || {
        for near in relay.incoming().flatten() {
            let Ok(far) = TcpStream::connect((node.as_str(), 9328)) else { continue };
            for (mut from, mut to) in [(near.try_clone().unwrap(), far.try_clone().unwrap()), (far, near)] {
                thread::spawn(move || (io::copy(&mut from, &mut to), to.shutdown(Shutdown::Write)));
            }
        }
    });
    browser.open(&url);
    assert_eq!(browser.evaluate("document.body.textContent.includes('web_app')"), false);
    browser.evaluate("one('[type=password]').focus()");
    browser.type_text(PASSWORD);
    browser.press("Enter");
    browser.wait_until("text('h1') === 'All well' && all('.node .gauges').length === 2");
}

/// A failed update is sent once, also if `skep serve` restarts, and the page comes back by itself.
fn messages(bench: &Bench, browser: &mut Browser, phone: &Phone) {
    bench.on("n1", &format!("docker service update --detach --entrypoint '\"/{MARKUP}\"' web_app"));
    phone.gets("GET /beat");
    bench.skep(&["serve", "--test-notify"]).exits(0).says("from n1").never("secret-topic");
    phone.gets("test message");
    browser.wait_until(&format!(
        "/web_app: its update was rolled back.*({}|ended early)/.test(text('#problems'))",
        &MARKUP[..10]
    ));
    phone.gets("the update of web_app was rolled back");
    browser.wait_until("text('#watcher').includes('rolled back')");

    let since = "one('#problems time').dateTime.slice(0, 19)";
    let before = browser.evaluate(&format!("window.stays = true; {since}"));
    bench.on("n1", "systemctl stop skep-serve");
    browser.wait_until("text('#stale') !== ''");
    bench.skep(&["status"]).exits(1).prints("`skep serve` does not run on n1");
    bench.on("n1", "systemctl start skep-serve");
    browser.wait_until("text('#stale') === '' && text('#problems').includes('rolled back')");
    assert_eq!((browser.evaluate(since), browser.evaluate("window.stays")), (before, true.into()));

    // Cron on another computer has a memory of its own, and its first look only begins the wait.
    let beats = phone.count("GET /beat");
    bench.skep(&["status", "--notify"]).exits(0).prints("rolled back");
    assert!(phone.count("GET /beat") > beats);
    assert_eq!(phone.count("the update of web_app was rolled back"), 1);
}

/// A service crashes, a node dies, and then no manager answers.
fn faults(bench: &Bench, browser: &mut Browser) {
    let crashing =
        "docker service create --detach --no-resolve-image --name db --constraint node.role==manager";
    bench.on("n1", &format!("{crashing} --restart-delay 2s --restart-max-attempts 3 shell sh -c 'exit 3'"));
    bench.lab().stop_node("n2").expect("it goes off");
    browser.wait_until(
        "['n2 is down', 'db: 0/1 running: non-zero exit (3)'].every((it) => text('#problems').includes(it))",
    );
    for (name, width, is_dark) in [("nodes-wide", 1280, false), ("nodes-phone-dark", 360, true)] {
        browser.set_size(width, 900);
        browser.set_dark(is_dark);
        browser.evaluate("all('details').forEach((part) => part.open = true)");
        assert_eq!(browser.axe().expect("this computer has axe-core"), [""; 0]);
        assert_eq!(
            browser.evaluate("document.documentElement.scrollWidth <= innerWidth && !one('img')"),
            true
        );
        browser.screenshot(name);
    }
    bench.on("n1", "systemctl stop --no-block docker.socket docker");
    browser.wait_until(
        "text('#verdict').includes('No manager has answered') && text('#services').includes('web_app')",
    );
}
