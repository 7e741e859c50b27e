# SPDX-License-Identifier: Apache-2.0
"""Serves the lease records that a release wrote to a real etcd and kube-apiserver, in place of both."""
import contextlib
import http.server
import json
import ssl
import subprocess
import threading

from harness import HERE


class Handler(http.server.BaseHTTPRequestHandler):
    """Only the saved key and the saved object exist, so a client that names its lease differently fails."""

    def log_message(self, *_):
        pass

    def body(self):
        return json.loads(self.rfile.read(int(self.headers['Content-Length'])))

    def reply(self, status, value):
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header('Content-Type', 'application/json')
        self.send_header('Content-Length', str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def names_the_lease(self):
        metadata = self.server.lease['metadata']
        path = f'/apis/coordination.k8s.io/v1/namespaces/{metadata["namespace"]}/leases/{metadata["name"]}'
        return self.path.partition('?')[0] == path

    def do_GET(self):
        self.reply(*((200, self.server.lease) if self.names_the_lease() else (403, {})))

    def do_PUT(self):
        lease = self.body()
        version = self.server.lease['metadata']['resourceVersion']
        if not self.names_the_lease() or lease['metadata']['resourceVersion'] != version:
            return self.reply(409, {})
        if 'dryRun' not in self.path:
            lease['metadata']['resourceVersion'] = str(int(version) + 1)
            self.server.lease = lease
        return self.reply(200, lease)

    def do_POST(self):
        request, saved = self.body(), self.server.range
        entry = saved['kvs'][0]
        if self.path == '/v3/kv/range' and request['key'] == entry['key']:
            return self.reply(200, saved)
        if self.path != '/v3/kv/txn' or request['compare'][0]['key'] != entry['key']:
            return self.reply(403, {})
        if request['compare'][0]['mod_revision'] != entry['mod_revision']:
            return self.reply(200, {'header': saved['header']})
        entry['value'] = request['success'][0]['request_put']['value']
        entry['mod_revision'] = saved['header']['revision'] = str(int(saved['header']['revision']) + 1)
        return self.reply(200, {'header': saved['header'], 'succeeded': True})


@contextlib.contextmanager
def serving(folder):
    """Yields the URL. Leaves the server's CA and a token in `folder`."""
    pki = folder / 'pki'
    subprocess.run([HERE.parents[1] / 'src/tools/test_pki', pki, '127.0.0.1'], check=True, capture_output=True)
    (folder / 'token.txt').write_text('token')
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki / '127.0.0.1.pem', pki / '127.0.0.1.key')
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.lease = json.loads((folder / 'kubernetes-lease.json').read_text())
        server.range = json.loads((folder / 'etcd-lease.json').read_text())
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f'https://127.0.0.1:{server.server_port}'
        finally:
            server.shutdown()
