//! Drives one tab of a headless Chromium by the DevTools protocol. It needs no other test file, so that any test can
//! include it by its path.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

/// The browser's usual names.
const BROWSERS: [&str; 3] = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];
const ARGUMENTS: [&str; 9] = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--no-first-run",
    "--disable-extensions",
    "--disable-background-networking",
    "--disable-smooth-scrolling",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
];
/// The version of axe-core, and the SHA-256 of its package.
const AXE: (&str, &str) = ("4.14.2", "e371a5d1ea99627ab4c1a55c4bcea983e309887f5e86d91472c28a56c84f4d5c");
/// Only a test that fails waits so long.
const PATIENCE: Duration = Duration::from_secs(180);

/// The program and the arguments for a headless browser that looks up no names. Fails with what this computer lacks.
pub(crate) fn command_line(profile: &Path) -> Result<Vec<String>, String> {
    let program = BROWSERS.into_iter().find(|path| Path::new(path).exists());
    let program = program.ok_or("a browser (Debian package chromium)")?;
    let profile = format!("--user-data-dir={}", profile.display());
    Ok([program, &profile].into_iter().chain(ARGUMENTS).map(str::to_owned).collect())
}

pub(crate) struct Browser {
    process: Child,
    messages: mpsc::Receiver<Value>,
    session: Option<String>,
    last_id: u64,
    size: (u32, u32),
    complaints: Vec<String>,
    /// The lines of the console so far, without the complaints.
    pub(crate) console: Vec<String>,
    folder: TempDir,
}

impl Browser {
    /// Starts a browser with an empty tab of 1280 by 900 pixels. Fails with what this computer lacks.
    pub(crate) fn start() -> Result<Self, String> {
        let folder = tempfile::tempdir().unwrap();
        // The browser reads commands from descriptor 3 and answers on 4. It ends when the first is closed.
        let mut process = Command::new("sh")
            .args(["-c", r#"exec "$@" --remote-debugging-pipe 3<&0 4>&1 </dev/null >&2"#, "sh"])
            .args(command_line(&folder.path().join("profile"))?)
            .env("HOME", folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(folder.path().join("log")).unwrap())
            .spawn()
            .expect("the browser starts");
        let (answers, (sender, messages)) = (BufReader::new(process.stdout.take().unwrap()), mpsc::channel());
        std::thread::spawn(move || {
            let mut answers = answers.split(0).map_while(|bytes| serde_json::from_slice(&bytes.ok()?).ok());
            answers.try_for_each(|answer| sender.send(answer))
        });
        let (session, complaints, console) = (None, Vec::new(), Vec::new());
        let mut browser =
            Self { process, messages, session, last_id: 0, size: (0, 0), complaints, console, folder };
        let tab = browser.call("Target.createTarget", json!({"url": "about:blank"}));
        let attached =
            browser.call("Target.attachToTarget", json!({"targetId": tab["targetId"], "flatten": true}));
        browser.session = attached["sessionId"].as_str().map(str::to_owned);
        for method in ["Page.enable", "Runtime.enable", "Log.enable"] {
            browser.call(method, json!({}));
        }
        browser.call("Emulation.setFocusEmulationEnabled", json!({"enabled": true}));
        browser.set_size(1280, 900);
        browser.set_dark(false);
        Ok(browser)
    }

    /// Calls a method of the protocol, and returns its result.
    #[track_caller]
    pub(crate) fn call(&mut self, method: &str, parameters: Value) -> Value {
        self.try_call(method, parameters).unwrap_or_else(|error| panic!("{method}: {error}"))
    }

    fn try_call(&mut self, method: &str, parameters: Value) -> Result<Value, Value> {
        self.last_id += 1;
        let mut call = json!({"id": self.last_id, "method": method, "params": parameters});
        if let Some(session) = &self.session {
            call["sessionId"] = json!(session);
        }
        // If the browser has ended, the missing answer reports it with its log.
        let _ = self.process.stdin.as_ref().unwrap().write_all(format!("{call}\0").as_bytes());
        loop {
            let Ok(mut message) = self.messages.recv_timeout(PATIENCE) else {
                let log = fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
                panic!("the browser has not answered {method}:\n{log}");
            };
            if message["id"] == self.last_id {
                return if message["error"].is_null() { Ok(message["result"].take()) } else { Err(message) };
            }
            let is_violation = message["params"]["entry"]["source"] == "security";
            if is_violation || message["method"] == "Runtime.exceptionThrown" {
                self.complaints.push(message["params"].to_string());
            } else if message["method"] == "Runtime.consoleAPICalled" || message["method"] == "Log.entryAdded"
            {
                self.console.push(message["params"].to_string());
            }
        }
    }

    /// Opens the URL, and waits until a new document has loaded.
    #[track_caller]
    pub(crate) fn open(&mut self, url: &str) {
        self.evaluate("window.isLeft = true");
        self.call("Page.navigate", json!({"url": url}));
        self.wait_until("!window.isLeft && document.readyState === 'complete'");
    }

    pub(crate) fn set_size(&mut self, width: u32, height: u32) {
        self.size = (width, height);
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.call("Emulation.setDeviceMetricsOverride", metrics);
        self.call("Emulation.setScrollbarsHidden", json!({"hidden": true}));
    }

    /// Chooses the colours. It also switches animations off, so that no test has to wait for one.
    pub(crate) fn set_dark(&mut self, is_dark: bool) {
        let scheme = json!({"name": "prefers-color-scheme", "value": if is_dark { "dark" } else { "light" }});
        let motion = json!({"name": "prefers-reduced-motion", "value": "reduce"});
        self.call("Emulation.setEmulatedMedia", json!({"features": [scheme, motion]}));
    }

    /// The value of the script's last expression. A promise is awaited. The script has `one(selector)`,
    /// `all(selector)` and `text(selector)`.
    #[track_caller]
    pub(crate) fn evaluate(&mut self, script: &str) -> Value {
        self.try_evaluate(script).unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    fn try_evaluate(&mut self, script: &str) -> Result<Value, Value> {
        let expression = format!(
            "{{ const one = (selector) => document.querySelector(selector);
                const all = (selector) => [...document.querySelectorAll(selector)];
                const text = (selector) => one(selector)?.textContent.trim() ?? '';
                {script} }}"
        );
        let parameters = json!({"expression": expression, "returnByValue": true, "awaitPromise": true});
        let mut answer = self.try_call("Runtime.evaluate", parameters)?;
        if answer["exceptionDetails"].is_null() { Ok(answer["result"]["value"].take()) } else { Err(answer) }
    }

    /// Waits until the script's value is `true`. An error counts as false, because the page may be loading.
    #[track_caller]
    pub(crate) fn wait_until(&mut self, script: &str) {
        let start = Instant::now();
        loop {
            let value = self.try_evaluate(script);
            if value == Ok(json!(true)) {
                return;
            }
            if start.elapsed() > PATIENCE || !self.complaints.is_empty() {
                let page = self.evaluate("document.body.innerText.slice(0, 5000)");
                panic!(
                    "{script}\nis {value:?}\n{:#?}\n{}",
                    self.complaints,
                    page.as_str().unwrap_or_default()
                );
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Presses `Tab`, `Enter`, `Home`, `End`, `ArrowUp` or `ArrowDown`.
    pub(crate) fn press(&mut self, key: &str) {
        let codes =
            [("Tab", 9), ("Enter", 13), ("End", 35), ("Home", 36), ("ArrowUp", 38), ("ArrowDown", 40)];
        let (_, code) = codes.into_iter().find(|(name, _)| *name == key).expect("a known key");
        let text = if key == "Enter" { "\r" } else { "" };
        for kind in ["keyDown", "keyUp"] {
            let event =
                json!({"type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text});
            self.call("Input.dispatchKeyEvent", event);
        }
    }

    /// Types into the element that has the focus.
    pub(crate) fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", json!({"text": text}));
    }

    /// Presses Tab until an element with this selector has the focus.
    #[track_caller]
    pub(crate) fn tab_to(&mut self, selector: &str) {
        let has_focus = format!("document.activeElement.matches({})", json!(selector));
        for _ in 0..200 {
            self.press("Tab");
            if self.evaluate(&has_focus) == true {
                return;
            }
        }
        panic!("the keyboard does not reach {selector}");
    }

    /// Writes the whole page to `NAME.png` in the folder that `SKEP_SCREENSHOTS` names. Does nothing if it is not set.
    pub(crate) fn screenshot(&mut self, name: &str) {
        let Some(folder) = std::env::var_os("SKEP_SCREENSHOTS") else { return };
        let height = self.evaluate("scrollTo(0, 0); document.documentElement.scrollHeight");
        let clip = json!({"x": 0, "y": 0, "width": self.size.0, "height": height, "scale": 1});
        let picture =
            self.call("Page.captureScreenshot", json!({"clip": clip, "captureBeyondViewport": true}));
        let bytes = BASE64_STANDARD.decode(picture["data"].as_str().unwrap()).unwrap();
        fs::create_dir_all(&folder).unwrap();
        fs::write(Path::new(&folder).join(format!("{name}.png")), bytes).unwrap();
    }

    /// What axe-core finds on the page, a line each. Fails with what this computer lacks.
    pub(crate) fn axe(&mut self) -> Result<Vec<String>, String> {
        if self.evaluate("'axe' in window") == false {
            self.call("Runtime.evaluate", json!({"expression": axe_source()?}));
        }
        let findings = self.evaluate(
            "axe.run({resultTypes: ['violations'], preload: false}).then((result) => result.violations.flatMap(
                (rule) => rule.nodes.map((node) => `${rule.id} at ${node.target}: ${node.failureSummary}`)))",
        );
        Ok(serde_json::from_value(findings).unwrap())
    }

    /// The uncaught exceptions and the violations of the content security policy so far.
    pub(crate) fn complaints(&self) -> &[String] {
        &self.complaints
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        // The answers end with the browser.
        while self.messages.recv_timeout(Duration::from_secs(20)).is_ok() {}
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The script of axe-core. npm fetches its package once, into the build's folder.
fn axe_source() -> Result<String, String> {
    let run = |command: &mut Command| match command.output() {
        Ok(output) if output.status.success() => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(output) => Err(format!("axe-core: {}", String::from_utf8_lossy(&output.stderr))),
        Err(error) => Err(format!("axe-core, which npm fetches (Debian package npm): {error}")),
    };
    let (cache, name) = (Path::new(env!("CARGO_TARGET_TMPDIR")), format!("axe-core-{}.tgz", AXE.0));
    let package = cache.join(&name);
    if !package.exists() {
        fs::create_dir_all(cache).unwrap();
        let folder = tempfile::tempdir_in(cache).unwrap();
        let wanted = format!("axe-core@{}", AXE.0);
        run(Command::new("npm").args(["pack", "--ignore-scripts", &wanted]).current_dir(&folder))?;
        fs::rename(folder.path().join(name), &package).unwrap();
    }
    let hash = skep_agent::host::hex(&Sha256::digest(fs::read(&package).unwrap()));
    assert_eq!(hash, AXE.1, "{} is not the expected package", package.display());
    run(Command::new("tar").arg("-xzOf").arg(&package).arg("package/axe.min.js"))
}
