//! The cache and the server, between a real HTTP client and a server outside.

mod archives;
mod outside;

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use http_body_util::{BodyExt, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::{HeaderMap, Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::json;
use skep_agent::host::locked;
use skep_agent::resource::file::sha256;
use skep_http::Repository;

use self::outside::{DATE, Outside, State};
use super::bundle::Contents;
use super::cache::Keep;
use super::content::Miss;
use super::images::ImageFiles;
use super::packages::PackageFiles;
use super::server::{Files, Found, Server};
use super::*;

const ALL: usize = 1000;

fn run_in(folder: &tempfile::TempDir) -> Downloads {
    Downloads::with_cache(Mode::Shared, folder.path().join("cache"), None)
}

fn large() -> Vec<u8> {
    (0..600_000_u32).map(|place| (place % 251) as u8).collect()
}

async fn get(run: &Downloads, url: &str, keep: Keep) -> Result<Vec<u8>, Miss> {
    run.package(url, keep).await?.whole(u64::MAX).await
}

/// Serves any URL, because the real files refuse servers on this computer.
struct AnyUrl(Downloads);

impl Files for AnyUrl {
    fn find<'a>(&'a self, url: &'a str, _: &'a HeaderMap) -> BoxFuture<'a, Result<Found, Miss>> {
        async { Ok((self.0.package(url, Keep::Lasting).await?, HeaderMap::new())) }.boxed()
    }
}

/// Sends a request such as `GET /SECRET/path`.
async fn ask(server: &Arc<Server>, line: &str, headers: &[(&str, &str)]) -> Response<Incoming> {
    let (own, theirs) = tokio::io::duplex(4096);
    tokio::spawn(Arc::clone(server).converse(theirs));
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(own)).await.unwrap();
    tokio::spawn(connection);
    let (method, path) = line.split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(path.replace("SECRET", &server.secret));
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    sender.send_request(request.body(Empty::<Bytes>::new()).unwrap()).await.unwrap()
}

async fn body(answer: Response<Incoming>) -> Vec<u8> {
    answer.into_body().collect().await.unwrap().to_bytes().to_vec()
}

#[tokio::test]
async fn ten_readers_share_one_download_and_read_while_it_arrives() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(0).await);
    let (url, server) = (outside.put("/pool/a.deb", &large()), Server::new(AnyUrl(run_in(&folder))));
    let line = format!("GET /SECRET/{url}");
    let mut answers = join_all((0..10).map(|_| ask(&server, &line, &[]))).await;
    let mut firsts = Vec::new();
    for answer in &mut answers {
        firsts.push(answer.frame().await.unwrap().unwrap().into_data().unwrap());
    }
    // One reader leaves, and one reads nothing more. Neither holds up the others.
    let _idle = answers.split_off(8).remove(0);
    outside.halves.add_permits(1);
    for (first, answer) in firsts.into_iter().zip(answers) {
        assert!([first.to_vec(), body(answer).await].concat() == large());
    }
    assert_eq!(outside.state().requests, ["GET /pool/a.deb"]);
}

#[tokio::test]
async fn packages_last_and_lists_are_asked_for_once_in_each_run() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
    let (package, list) = (outside.put("/pool/a%2bb.deb", b"old"), outside.put("/InRelease", b"monday"));
    let first = run_in(&folder);
    for url in
        [&package, &list, &list, &format!("{}/Release", outside.url), &format!("{}/Release", outside.url)]
    {
        assert_eq!(get(&first, url, Keep::Lasting).await.is_ok(), !url.ends_with("/Release"));
    }
    outside.put("/InRelease", b"tuesday");
    outside.put("/pool/a%2bb.deb", b"new");
    let second = run_in(&folder);
    assert_eq!(get(&second, &list, Keep::Lasting).await.unwrap(), b"tuesday");
    assert_eq!(get(&second, &package.replace("%2b", "+"), Keep::Lasting).await.unwrap(), b"old");
    // All nodes find the wrong hash, and one download corrects it.
    for _ in 0..3 {
        assert_eq!(get(&second, &package, Keep::Renewed).await.unwrap(), b"new");
    }
    let paths = ["/pool/a%2bb.deb", "/InRelease", "/Release", "/InRelease", "/pool/a%2bb.deb"];
    assert_eq!(outside.state().requests, paths.map(|path| format!("GET {path}")));
}

#[tokio::test]
async fn a_download_that_breaks_is_continued() {
    for (ignores_ranges, breaks, last) in
        [(false, 2, "GET /a.deb from 450000"), (true, 1, "GET /a.deb from 300000")]
    {
        let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
        *outside.state() = State { breaks, ignores_ranges, ..State::default() };
        let url = outside.put("/a.deb", &large());
        assert!(get(&run_in(&folder), &url, Keep::Lasting).await.unwrap() == large());
        assert_eq!(outside.state().requests.last().unwrap(), last);
    }
}

#[tokio::test]
async fn a_file_with_a_wrong_hash_is_not_kept() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
    let (path, run) = (format!("/by-hash/SHA256/{}", sha256(b"right")), run_in(&folder));
    let url = outside.put(&path, b"wrong");
    assert!(get(&run, &url, Keep::Lasting).await.unwrap_err().cause.contains("wrong hash"));
    assert_eq!(std::fs::read_dir(folder.path().join("cache")).unwrap().count(), 0);
    outside.put(&path, b"right");
    assert_eq!(get(&run, &url, Keep::Lasting).await.unwrap(), b"right");
}

#[tokio::test]
async fn a_cache_that_cannot_be_written_is_named() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
    std::fs::write(folder.path().join("cache"), "").unwrap();
    let cause = get(&run_in(&folder), &outside.put("/a.deb", b"a"), Keep::Lasting).await.unwrap_err().cause;
    assert!(cause.contains("/cache: ") && cause.contains("XDG_CACHE_HOME"), "{cause}");
}

#[tokio::test]
async fn a_part_is_sent_only_without_if_range() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
    let line = format!("GET /SECRET/{}", outside.put("/InRelease", b"0123456789"));
    let server = Server::new(AnyUrl(run_in(&folder)));
    for (headers, status, expected) in [
        (&[("range", "bytes=7-")][..], 206, "789"),
        (&[("range", "bytes=7-"), ("if-range", "Mon, 01 Jan 2024 00:00:00 GMT")], 200, "0123456789"),
        (&[("range", "bytes=70-")], 200, "0123456789"),
    ] {
        let answer = ask(&server, &line, headers).await;
        assert_eq!(
            (answer.status().as_u16(), answer.headers()["last-modified"].to_str().unwrap()),
            (status, DATE)
        );
        assert_eq!(body(answer).await, expected.as_bytes());
    }
}

#[tokio::test]
async fn a_node_gets_only_its_sources_and_only_with_the_secret() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
    let own = outside.put("/a.deb", b"a").replace("://", "/");
    let servers = ["http://mirror.invalid".to_owned(), outside.url.clone()].into();
    let server = Server::new(PackageFiles { downloads: run_in(&folder), servers });
    for (line, status) in [
        ("GET /skep-0/http/mirror.invalid/a.deb", 404),
        ("PUT /SECRET/http/mirror.invalid/a.deb", 405),
        ("GET /SECRET/http/other.invalid/a.deb", 403),
        ("GET /SECRET/http/mirror.invalid:81/a.deb", 403),
        ("GET /SECRET/http/mirror.invalid@other.invalid/a.deb", 403),
        (&format!("GET /SECRET/{own}"), 403),
    ] {
        assert_eq!(ask(&server, line, &[]).await.status(), status, "{line}");
    }
    assert!(outside.state().requests.is_empty());
}

fn digest(content: &[u8]) -> String {
    format!("sha256:{}", sha256(content))
}

/// Publishes `app` for two architectures, each with its name as its only layer. Returns the digest.
fn publish(outside: &Outside) -> String {
    let put = |kind: &str, content: String| {
        outside.put(&format!("/v2/app/{kind}/{}", digest(content.as_bytes())), content.as_bytes());
        digest(content.as_bytes())
    };
    let image = |architecture: &str| {
        let platform = json!({ "architecture": architecture, "os": "linux" });
        let (config, layer) = (put("blobs", platform.to_string()), put("blobs", architecture.to_owned()));
        let manifest = json!({ "config": { "digest": config }, "layers": [{ "digest": layer }] });
        json!({ "digest": put("manifests", manifest.to_string()), "platform": platform })
    };
    put("manifests", json!({ "manifests": [image("amd64"), image("arm64")] }).to_string())
}

#[tokio::test]
async fn a_node_gets_only_the_parts_of_its_image_and_storage_servers_get_no_login() {
    let (folder, outside, storage) =
        (tempfile::tempdir().unwrap(), Outside::start(ALL).await, Outside::start(ALL).await);
    let (image, layer) = (publish(&outside), format!("blobs/{}", digest(b"arm64")));
    outside.state().wants_login = true;
    outside.state().moved.insert(format!("/v2/app/{layer}"), storage.put("/layer", b"arm64"));
    let origin = Some(Repository::new(&outside.url, "app", Some("Basic me".into())));
    let server = Server::new(ImageFiles::new(&run_in(&folder), &origin, &image));
    let part = async |path: &str| ask(&server, &format!("GET /v2/SECRET/{path}"), &[]).await;
    // After an interrupted pull, an engine asks for a layer first.
    assert_eq!(body(part(&layer).await).await, b"arm64");
    let index = part(&format!("manifests/{image}")).await;
    assert_eq!(index.headers()["content-type"], manifest::INDEX);
    let index = manifest::Manifest::read(&body(index).await).unwrap();
    part(&format!("manifests/{}", index.manifests[1].digest)).await;
    assert_eq!(body(part(&layer).await).await, b"arm64");
    outside.put(&format!("/v2/app/blobs/{}", digest(b"other")), b"other");
    assert_eq!(part(&format!("blobs/{}", digest(b"other"))).await.status(), 404);
    assert_eq!(storage.state().requests, ["GET /layer"]);
    assert_eq!(outside.state().requests.iter().filter(|request| !request.ends_with("login")).count(), 1);
}

const SAMPLE: &str = "tests/fixtures/downloads/bundle-v1.tar";

/// What the sample has, and each new bundle of this test. Its server is gone.
async fn assert_has_all(path: &Path) {
    let folder = tempfile::tempdir().unwrap();
    let bundle = Bundle::open(path).unwrap();
    let table = bundle::read(std::fs::File::open(path).unwrap(), u64::MAX).unwrap().0;
    let urls: Vec<_> = table.files.values().filter_map(|source| source.url.as_ref()).collect();
    let run = Downloads::with_cache(Mode::Auto, folder.path().join("cache"), Some(bundle));
    for (name, expected) in [("/InRelease", &b"list"[..]), ("/a.deb", b"package")] {
        let url = urls.iter().find(|url| url.ends_with(name)).unwrap();
        assert_eq!(get(&run, url, Keep::Lasting).await.unwrap(), expected);
        assert_eq!(
            get(&run, &format!("{url}.other"), Keep::Lasting).await.unwrap_err().cause,
            packages::NOT_IN_BUNDLE
        );
    }
    let list = urls.iter().find(|url| url.ends_with("InRelease")).unwrap();
    assert_eq!(run.package(list, Keep::Lasting).await.unwrap().modified.unwrap(), DATE);
    let platforms = run.platforms(&None, run.bundled("app:1").unwrap()).await.unwrap();
    assert_eq!(platforms, [json!({ "architecture": "arm64", "os": "linux" })]);
    let layer = run.part(&None, "blobs", &digest(b"arm64")).await.unwrap();
    assert_eq!(layer.whole(100).await.unwrap(), b"arm64");
    assert!(run.part(&None, "blobs", &digest(b"amd64")).await.is_err());
}

#[tokio::test]
async fn a_bundle_has_what_was_collected_and_an_old_one_opens() {
    let (folder, outside) = (tempfile::tempdir().unwrap(), Outside::start(ALL).await);
    let (run, path, mut contents) = (run_in(&folder), folder.path().join("site.tar"), Contents::default());
    locked(&run.0.served).extend([outside.put("/InRelease", b"list"), outside.put("/a.deb", b"package")]);
    let (image, origin) = (publish(&outside), Some(Repository::new(&outside.url, "app", None)));
    let foreign = run.collect_image(("app:1", &image), &origin, &["riscv64"], &mut contents).await;
    assert_eq!(foreign.unwrap_err().cause, "it is not made for riscv64");
    run.collect_image(("app:1", &image), &origin, &["arm64"], &mut contents).await.unwrap();
    assert_eq!(run.write_bundle(&path, contents).await.unwrap().0, 1);
    outside.state().requests.clear();
    let sample = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(SAMPLE);
    if !sample.exists() && std::env::var_os("SKEP_BLESS").is_some() {
        std::fs::copy(&path, &sample).unwrap();
    }
    for path in [path, sample] {
        tokio::time::timeout(Duration::from_secs(60), assert_has_all(&path)).await.unwrap();
    }
    assert!(outside.state().requests.is_empty());
}

#[test]
fn a_file_that_is_not_a_whole_bundle_is_named_and_not_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let (path, whole) = (
        folder.path().join("b"),
        std::fs::read(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(SAMPLE)).unwrap(),
    );
    let newer = String::from_utf8_lossy(&whole).replace("\"version\": 1", "\"version\": 2");
    for (bytes, cause, may_replace) in [
        (&b"name: home\n"[..], "it is not a file of `skep bundle`", false),
        (&whole[..whole.len() - 1600], "it is not whole", true),
        (newer.as_bytes(), "update skep", true),
    ] {
        std::fs::write(&path, bytes).unwrap();
        let error = Bundle::open(&path).err().unwrap();
        assert!(error.contains(cause), "{error}");
        assert_eq!(bundle::check_place(&path).is_ok(), may_replace, "{cause}");
    }
}

proptest::proptest! {
    #[test]
    fn a_damaged_bundle_is_refused_or_has_all_its_files(cut in 0..9000_usize, place in 0..9000_usize, byte: u8) {
        let mut bytes = std::fs::read(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(SAMPLE)).unwrap();
        let length = bytes.len();
        bytes[place % length] = byte;
        bytes.truncate(length - cut % length);
        if let Ok((contents, places)) = bundle::read(std::io::Cursor::new(&bytes), bytes.len() as u64) {
            for name in contents.files.keys() {
                proptest::prop_assert!(places[name].0 + places[name].1 <= bytes.len() as u64);
            }
        }
    }
}
