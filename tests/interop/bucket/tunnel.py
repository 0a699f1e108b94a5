"""An HTTP proxy on loopback that serves CONNECT, to the given ports of loopback only."""

import collections
import contextlib
import http.server
import select
import socket
import threading


class Tunnel(http.server.ThreadingHTTPServer):
    """Counts the tunnels to each port, and the bytes that clients send through them."""

    def __init__(self, *ports: int) -> None:
        super().__init__(("127.0.0.1", 0), Connect)
        self.targets = {f"{host}:{port}": port for host in ("127.0.0.1", "localhost") for port in ports}
        self.opened: collections.Counter[int] = collections.Counter()
        self.sent: collections.Counter[int] = collections.Counter()
        self.counting = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()


class Connect(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Tunnel

    def do_CONNECT(self) -> None:
        self.close_connection = True
        if (port := self.server.targets.get(self.path)) is None:
            return self.send_error(403)
        # Nodes are killed while they send.
        with socket.create_connection(("127.0.0.1", port)) as target, contextlib.suppress(ConnectionError):
            with self.server.counting:
                self.server.opened[port] += 1
            self.send_response_only(200)
            self.end_headers()
            other = {self.connection: target, target: self.connection}
            while True:
                for source in select.select(list(other), [], [])[0]:
                    if not (data := source.recv(1 << 16)):
                        return
                    if source is self.connection:
                        with self.server.counting:
                            self.server.sent[port] += len(data)
                    other[source].sendall(data)
