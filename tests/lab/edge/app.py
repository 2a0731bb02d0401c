"""The service of the tests in edge.rs. It answers HTTP with the name of its node, and DNS for one name."""

import os
import socket
import socketserver
import threading


class Page(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        if self.rfile.readline():
            self.wfile.write(os.environ["NODE"].encode())


threading.Thread(target=socketserver.ThreadingTCPServer(("", 80), Page).serve_forever).start()
names = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
names.bind(("", 53))
while True:
    question, client = names.recvfrom(512)
    is_known = question[12:] == b"\x0aten-letter\x06router\x03lan\0\0\1\0\1"
    names.sendto(question[:2] + (b"\x81\x80" if is_known else b"\x81\x83") + question[4:], client)
