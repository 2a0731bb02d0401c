//! Archives of images as Docker and Podman write them.

use std::io::{Cursor, Write};

use serde_json::{Value, json};
use skep_stack::image::Image;

use super::{digest, run_in};

/// A content that begins with `->` is a link.
fn tar(files: &[(String, String)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(0);
        if let Some(target) = content.strip_prefix("->") {
            header.set_entry_type(tar::EntryType::Symlink);
            archive.append_link(&mut header, path, target).unwrap();
        } else {
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, content.as_bytes()).unwrap();
        }
    }
    archive.into_inner().unwrap()
}

fn config(architecture: &str) -> String {
    json!({ "architecture": architecture, "os": "linux" }).to_string()
}

/// The architectures and layers of the image.
async fn import(archive: Vec<u8>, name: &str) -> Result<Vec<(Value, Vec<String>)>, String> {
    let folder = tempfile::tempdir().unwrap();
    let run = run_in(&folder);
    let index = run.import(Cursor::new(archive), &Image::read(name)).await?;
    let mut images = Vec::new();
    for part in run.manifest(&None, &index).await.unwrap().manifests {
        let manifest = run.manifest(&None, &part.digest).await.unwrap();
        let layers = manifest.blobs().skip(1).map(|layer| layer.digest.clone()).collect();
        images.push((part.platform["architecture"].clone(), layers));
    }
    Ok(images)
}

fn older() -> Vec<u8> {
    let saved = json!([
        { "Config": "a.json", "RepoTags": ["my/app:1"], "Layers": ["1/layer.tar", "2/layer.tar"] },
        { "Config": "b.json", "RepoTags": ["other:latest"], "Layers": ["1/layer.tar"] },
    ]);
    let files = [
        ("a.json", config("arm64")),
        ("b.json", config("amd64")),
        ("2/layer.tar", "->../1/layer.tar".to_owned()),
        ("./1/layer.tar", "layer".to_owned()),
        ("manifest.json", saved.to_string()),
    ];
    tar(&files.map(|(path, content)| (path.to_owned(), content)))
}

#[tokio::test]
async fn dockers_older_format_is_read_by_name_also_compressed() {
    let layer = digest(b"layer");
    let mut compressed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    compressed.write_all(&older()).unwrap();
    for archive in [older(), compressed.finish().unwrap()] {
        assert_eq!(
            import(archive, "docker.io/my/app:1").await.unwrap(),
            [("arm64".into(), vec![layer.clone(); 2])]
        );
    }
    assert_eq!(import(older(), "other").await.unwrap(), [("amd64".into(), vec![layer])]);
}

#[tokio::test]
async fn a_compressed_layer_in_the_older_format_gets_its_own_media_type() {
    let saved = json!([{ "Config": "sha256:a", "Layers": ["a.tar.gz", "b.tar"] }]).to_string();
    let (mut archive, config) = (tar::Builder::new(Vec::new()), config("arm64"));
    for (path, content) in [
        ("sha256:a", config.as_bytes()),
        ("a.tar.gz", &[0x1f, 0x8b, 8, 0]),
        ("b.tar", b"plain"),
        ("manifest.json", saved.as_bytes()),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path, content).unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    let run = run_in(&folder);
    let index = run.import(Cursor::new(archive.into_inner().unwrap()), &Image::read("any")).await.unwrap();
    let image = run.manifest(&None, &index).await.unwrap().manifests.remove(0).digest;
    let text = run.part(&None, "manifests", &image).await.unwrap().whole(1 << 20).await.unwrap();
    let layers = &serde_json::from_slice::<Value>(&text).unwrap()["layers"];
    let ends = |at: usize| layers[at]["mediaType"].as_str().unwrap().rsplit('.').next().unwrap();
    assert_eq!([ends(0), ends(1)], ["tar+gzip", "tar"]);
}

#[tokio::test]
async fn platforms_without_their_layers_are_left_out() {
    let mut files = Vec::new();
    let mut blob = |content: String| {
        let digest = digest(content.as_bytes());
        files.push((format!("blobs/{}", digest.replace(':', "/")), content));
        json!({ "digest": digest })
    };
    let (layer, absent) = (blob("layer".to_owned()), json!({ "digest": digest(b"absent") }));
    let [whole, half] = [("arm64", &layer), ("amd64", &absent)].map(|(architecture, layer)| {
        let manifest = json!({ "config": blob(config(architecture)), "layers": [layer] });
        blob(manifest.to_string())
    });
    let list = blob(json!({ "manifests": [absent, half, whole] }).to_string());
    files.push(("index.json".to_owned(), json!({ "manifests": [list] }).to_string()));
    assert_eq!(import(tar(&files), "any").await.unwrap(), [("arm64".into(), vec![digest(b"layer")])]);
}

#[tokio::test]
async fn other_files_are_refused_with_the_cause() {
    for (archive, cause) in [
        (older(), "it has several images, and none is called third:latest"),
        (older()[..520].to_vec(), "it ends in the middle of a file"),
        (b"FROM debian\n".repeat(100), "it is not an OCI archive"),
        (tar(&[("bin/sh".to_owned(), "x".to_owned())]), "it is not an OCI archive"),
        (Vec::new(), "it is not an OCI archive"),
    ] {
        let error = import(archive, "third").await.unwrap_err();
        assert!(error.starts_with(cause), "{error}");
    }
}
