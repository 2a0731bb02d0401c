"""The internet of the benchmark: a mirror of Debian and a registry, behind one line that counts its bytes."""

import hashlib
import http.server
import json
import re
import shutil
import subprocess
import tarfile
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

PIECE = 64 << 10
OCI = "application/vnd.oci.image."


class Outside(http.server.ThreadingHTTPServer):
    """Serves `/mirror/SCHEME/HOST/PATH` from that server, once, and the images that it has published."""

    request_queue_size = 128

    def __init__(self, address, folder):
        super().__init__((address, 0), Handler)
        self.name, self.folder = f"{address}:{self.server_port}", Path(folder)
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()
        self.lock, self.fetching, self.tags = threading.Lock(), threading.Lock(), {}
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self, rate=None, break_after=None):
        """Counts from 0. The line takes `rate` bytes a second, and one connection breaks after `break_after` bytes."""
        self.sent, self.rate, self.break_after, self.free_at = 0, rate, break_after, 0

    def take(self, length):
        """Waits until the line has room for a piece. Returns whether the connection stays."""
        with self.lock:
            if self.break_after is not None and self.sent >= self.break_after:
                self.break_after = None
                return False
            self.sent += length
            # A sender that wakes up late may catch up.
            self.free_at = max(self.free_at, time.monotonic() - 0.05) + (length / self.rate if self.rate else 0)
            pause = self.free_at - time.monotonic()
        time.sleep(max(pause, 0))
        return True

    def mirrored(self, path):
        file = self.folder / hashlib.sha256(urllib.request.unquote(path).encode()).hexdigest()
        with self.fetching:
            if not file.exists():
                try:
                    file.write_bytes(urllib.request.urlopen(path.replace("/", "://", 1)).read())
                except urllib.error.HTTPError:
                    return None
        return file

    def store(self, kind, file):
        with open(file, "rb") as content:
            digest = "sha256:" + hashlib.file_digest(content, "sha256").hexdigest()
        return {"mediaType": OCI + kind, "size": file.rename(self.folder / digest).stat().st_size, "digest": digest}

    def store_json(self, kind, value):
        (self.folder / "new").write_text(json.dumps(value))
        return self.store(kind, self.folder / "new")

    def publish(self, tag, size, architecture):
        """Makes the image `app:TAG`, whose one layer has this many random bytes. Returns its name."""
        with tarfile.open(self.folder / "new", "w") as archive, open("/dev/urandom", "rb") as random:
            entry = tarfile.TarInfo("ballast")
            entry.size = size
            archive.addfile(entry, random)
            # A program for its tasks, with the libraries that it needs.
            libraries = re.findall(r"/lib\S+", subprocess.check_output(["ldd", "/bin/sleep"], text=True))
            for path in ["/bin/sleep", *libraries]:
                archive.add(Path(path).resolve(), path)
        layer = self.store("layer.v1.tar", self.folder / "new")
        config = {"architecture": architecture, "os": "linux", "config": {"Cmd": ["/bin/sleep", "infinity"], "StopSignal": "SIGKILL"}}
        config["rootfs"] = {"type": "layers", "diff_ids": [layer["digest"]]}
        config = self.store_json("config.v1+json", config)
        manifest = {"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json", "config": config, "layers": [layer]}
        self.tags[tag] = self.store_json("manifest.v1+json", manifest)["digest"]
        return f"{self.name}/app:{tag}"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        if self.path == "/v2/":
            return self.head(200, {"Content-Length": 0})
        headers, name = {}, self.path.split("/")[-1]
        if self.path.startswith("/mirror/"):
            file = self.server.mirrored(self.path.removeprefix("/mirror/"))
        else:
            file = self.server.folder / self.server.tags.get(name, name)
            headers = {"Docker-Content-Digest": file.name, "Content-Type": OCI + "manifest.v1+json"}
        if not (file and file.is_file()):
            return self.head(404, {"Content-Length": 0})
        start, size = int(self.headers.get("Range", "bytes=0-")[6:].split("-")[0]), file.stat().st_size
        if start:
            headers["Content-Range"] = f"bytes {start}-{size - 1}/{size}"
        self.head(206 if start else 200, headers | {"Content-Length": size - start})
        with open(file, "rb") as content:
            content.seek(start)
            while self.command == "GET" and (piece := content.read(PIECE)):
                if not self.server.take(len(piece)):
                    self.close_connection = True
                    return
                self.wfile.write(piece)

    do_HEAD = do_GET

    def head(self, status, headers):
        self.send_response(status)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()

    def handle(self):
        try:
            # Engines try TLS first. Its first message may have no line end to wait for.
            if self.rfile.peek(1)[:1] != b"\x16":
                super().handle()
        except ConnectionError:
            pass

    def log_message(self, *_):
        pass
