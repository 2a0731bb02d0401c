"""Serves /srv/git with git's own backend, behind a login. Downloads wait while /run/git-waits exists."""
import base64, http.server, os, subprocess, time

LOGIN = "Basic " + base64.b64encode(b"pi:open barley").decode()


class Git(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.headers["Authorization"] != LOGIN:
            self.wfile.write(b'HTTP/1.0 401 No\r\nWWW-Authenticate: Basic realm="git"\r\n\r\n')
            return
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        while b"want " in body and os.path.exists("/run/git-waits"):
            time.sleep(0.2)
        path, _, query = self.path.partition("?")
        variables = dict(
            GIT_PROJECT_ROOT="/srv/git", GIT_HTTP_EXPORT_ALL="1", PATH_INFO=path, QUERY_STRING=query,
            REQUEST_METHOD=self.command, CONTENT_TYPE=self.headers["Content-Type"] or "",
            GIT_PROTOCOL=self.headers["Git-Protocol"] or "", PATH=os.defpath,
        )
        answer = subprocess.run(["git", "http-backend"], input=body, env=variables, stdout=subprocess.PIPE)
        self.wfile.write(b"HTTP/1.0 200 OK\r\n" + answer.stdout)

    do_POST = do_GET


http.server.ThreadingHTTPServer(("", 8000), Git).serve_forever()
