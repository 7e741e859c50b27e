# SPDX-License-Identifier: Apache-2.0
"""Real etcd and kube-apiserver processes for tests. Call enter_namespace() first."""

import json
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "src/tools"), str(ROOT / "tests/processes")]

import files  # noqa: E402
from machine import Cause, NotRun, standard_environment  # noqa: E402
from muster_process import Timeout, free_ports  # noqa: E402

MANIFESTS = ROOT / "src/deploy/kubernetes"
# Where `src/tools/setup` unpacks etcd, and where kube-apiserver is installed on first use.
PROGRAMS = pathlib.Path(os.environ.get("MUSTER_TEST_SERVERS", ROOT / "build-servers"))
INSIDE = "IN_TEST_NAMESPACE"


def run(*command, env=None):
    done = subprocess.run([str(part) for part in command], env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stderr.strip()}"
    return done.stdout


def enter_namespace():
    """Restarts this program in a new network namespace that has only a loopback device."""
    if INSIDE in os.environ:
        run("ip", "link", "set", "lo", "up")
        return
    probe = subprocess.run(["unshare", "--net", "true"], capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        raise NotRun(Cause.NETNS, probe.stderr)
    standard_environment.enter()
    sys.stdout.flush()
    os.execvpe("unshare", ["unshare", "--net", sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})


def wait_until(what, condition, timeout=30.0, pause=0.05):
    """Returns the first true value of `condition`."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise Timeout(f"not within {timeout:.0f} s: {what}")
        time.sleep(pause)
    return value


def etcd_program():
    program = shutil.which("etcd", path=f"{PROGRAMS}/etcd/usr/bin:{os.environ['PATH']}")
    assert program, "etcd is missing; run src/tools/setup test"
    return program


def kubernetes_program(name):
    """Downloads Kubernetes on first use, so call it once before enter_namespace()."""
    prefix = PROGRAMS / "kubernetes"
    program = prefix / "bin" / name
    if not program.exists():
        if not shutil.which("micromamba"):
            raise NotRun(Cause.MICROMAMBA, "kube-apiserver comes from conda-forge")
        run("micromamba", "create", "-q", "-y", "-p", prefix, "--override-channels", "-c", "conda-forge",
            "kubernetes-server", "kubernetes-client", env=standard_environment.for_downloads())
    return str(program)


def make_pki(folder, *names):
    """Makes ca.pem, and NAME.pem with NAME.key for each name, in `folder`."""
    run(ROOT / "src/tools/test_pki", folder, *names)
    return folder


class Server:
    """A server process that tests kill, pause and cut off. Use it in a `with` statement."""

    health_path = ""

    def __init__(self, folder, host, tls):
        assert INSIDE in os.environ, "call enter_namespace() first"
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.host = host
        (self.port,) = free_ports(1, host)
        self.url = f"{'https' if tls else 'http'}://{host}:{self.port}"
        self.command = []
        self.process = None
        self.context = None
        self.authorization = None
        self.is_cut_off = False

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, failure, *_):
        if failure and self.process:
            print(f"-- {self.url}, exit status {self.process.poll()}\n{(self.folder / 'log').read_text()[-3000:]}")
        self.close()

    def request(self, method, path, body=None, content_type="application/json", timeout=20):
        """Returns status and JSON reply of a request by the administrator."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        headers = {"Content-Type": content_type}
        if self.authorization:
            headers["Authorization"] = self.authorization
        request = urllib.request.Request(self.url + path, data, headers, method=method)
        try:
            reply = urllib.request.urlopen(request, timeout=timeout, context=self.context)
        except urllib.error.HTTPError as refusal:
            reply = refusal
        with reply:
            text = reply.read().decode()
        return reply.status, json.loads(text) if text.startswith("{") else text

    def call(self, method, path, body=None, content_type="application/json"):
        """Returns the JSON reply of a request that must succeed."""
        status, reply = self.request(method, path, body, content_type)
        assert status < 300, f"{method} {path}: {status} {reply}"
        return reply

    def spawn(self, command):
        with open(self.folder / "log", "ab") as log:
            # The server must not outlive a test program that is killed.
            return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, command)],
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def launch(self):
        self.process = self.spawn(self.command)

    def is_ready(self):
        assert self.process.poll() is None, f"{self.command[0]} ended: {(self.folder / 'log').read_text()[-2000:]}"
        try:
            return self.request("GET", self.health_path, timeout=2)[0] == 200
        except OSError:
            return False

    def start(self):
        """Starts the server, also after kill(), and waits until it is ready."""
        self.launch()
        wait_until(f"{self.url} is ready", self.is_ready, 120)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def filter_packets(self, action):
        try:
            run("iptables", "-w", action, "INPUT", "-p", "tcp", "--dport", self.port, "-j", "DROP")
        except (AssertionError, FileNotFoundError) as error:
            raise NotRun(Cause.IPTABLES, error) from error

    def cut_off(self):
        """Drops all packets to the client port, including those of request()."""
        self.filter_packets("-A")
        self.is_cut_off = True

    def reconnect(self):
        self.filter_packets("-D")
        self.is_cut_off = False

    def close(self):
        self.kill()
        if self.is_cut_off:
            self.reconnect()

    def outages(self):
        """(name, begin, end) of each way in which the server can fail."""
        return (("killed", self.kill, self.start), ("paused", self.pause, self.resume),
                ("cut off", self.cut_off, self.reconnect))


class Etcd(Server):
    """One etcd member. With `pki`, from make_pki(folder, host), it uses TLS and requires client certificates."""

    health_path = "/health"

    def __init__(self, folder, host="127.0.0.1", pki=None, flags=()):
        super().__init__(folder, host, tls=pki is not None)
        self.peer_url = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.name = self.folder.name
        self.command = [etcd_program(), f"--name={self.name}", f"--data-dir={self.folder}/data",
                        f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                        f"--listen-peer-urls={self.peer_url}", f"--initial-advertise-peer-urls={self.peer_url}",
                        "--heartbeat-interval=50", "--election-timeout=500", *flags]
        if pki:
            certificate, key = pki / f"{host}.pem", pki / f"{host}.key"
            self.command += [f"--cert-file={certificate}", f"--key-file={key}", f"--trusted-ca-file={pki}/ca.pem",
                             "--client-cert-auth"]
            self.context = ssl.create_default_context(cafile=pki / "ca.pem")
            self.context.load_cert_chain(certificate, key)

    @staticmethod
    def start_cluster(members):
        """Starts members together, since none is ready without a quorum. The caller closes them."""
        cluster = ",".join(f"{member.name}={member.peer_url}" for member in members)
        for member in members:
            member.command.append(f"--initial-cluster={cluster}")
            member.launch()
        for member in members:
            wait_until(f"{member.url} is ready", member.is_ready, 120)


class Kubernetes(Server):
    """kube-apiserver with RBAC, on an etcd of its own. There is no kubelet, and at first no controller.

    All manifests below src/deploy/kubernetes are applied to `namespace`. `token_file` holds a token of the
    ServiceAccount `muster`, and `ca_file` the server's CA.
    """

    health_path = "/readyz"
    namespace = "muster-test"

    def __init__(self, folder, host="127.0.0.1"):
        super().__init__(folder, host, tls=True)
        self.etcd = Etcd(self.folder / "etcd")
        pki = make_pki(self.folder / "pki", host)
        self.ca_file, self.token_file = pki / "ca.pem", self.folder / "token"
        self.context = ssl.create_default_context(cafile=self.ca_file)
        administrator = os.urandom(16).hex()
        self.authorization = f"Bearer {administrator}"
        (self.folder / "users.csv").write_text(f"{administrator},admin,admin,system:masters\n")
        signing_key = pki / "service-accounts.key"
        run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", signing_key)
        self.command = [
            kubernetes_program("kube-apiserver"), f"--etcd-servers={self.etcd.url}", f"--bind-address={host}",
            f"--secure-port={self.port}", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            "--disable-admission-plugins=ServiceAccount", "--authorization-mode=RBAC",
            f"--token-auth-file={self.folder}/users.csv", f"--tls-cert-file={pki}/{host}.pem",
            f"--tls-private-key-file={pki}/{host}.key", f"--service-account-key-file={signing_key}",
            f"--service-account-signing-key-file={signing_key}", f"--service-account-issuer={self.url}",
            "--service-cluster-ip-range=10.98.0.0/24"]
        self.controllers = None
        self.kubeconfig = self.folder / "kubeconfig"
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.ca_file)}}],
            "users": [{"name": "admin", "user": {"token": administrator}}],
            "contexts": [{"name": "test",
                          "context": {"cluster": "test", "user": "admin", "namespace": self.namespace}}]}))
        self.kubectl = [kubernetes_program("kubectl"), f"--kubeconfig={self.kubeconfig}",
                        f"--cache-dir={self.folder}/cache"]

    def __enter__(self):
        try:
            self.etcd.start()
            self.start()
            self.call("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace}})
            for manifest in sorted(MANIFESTS.rglob("*.yaml")):
                self.apply(manifest)
            files.replace(self.token_file, self.token_of("muster"))
            wait_until("the role is in effect", lambda: self.allows("muster", "list", "pods"))
            wait_until("the lease's role is in effect",
                       lambda: self.allows("muster", "update", "leases", "coordination.k8s.io"))
        except BaseException:
            self.close()
            raise
        return self

    def start_controllers(self):
        """Those that roll out a Deployment, keep its disruption budget, and remove the pods of a deleted Node."""
        self.controllers = self.spawn([
            kubernetes_program("kube-controller-manager"), f"--kubeconfig={self.kubeconfig}", "--secure-port=0",
            "--leader-elect=false", "--controllers=deployment,replicaset,disruption,podgc"])

    def close(self):
        if self.controllers:
            self.controllers.kill()
            self.controllers.wait()
        super().close()
        self.etcd.close()

    def path(self, plural, name="", api_version="v1"):
        api = "/api/v1" if api_version == "v1" else f"/apis/{api_version}"
        return f"{api}/namespaces/{self.namespace}/{plural}/{name}".rstrip("/")

    def apply(self, manifest):
        """Creates the objects of a YAML file. The server parses them, and refuses unknown fields."""
        for document in manifest.read_text().split("\n---\n"):
            fields = dict(line.split(": ", 1) for line in document.splitlines()
                          if line.startswith(("apiVersion: ", "kind: ")))
            version = fields["apiVersion"]
            resources = self.call("GET", "/api/v1" if version == "v1" else f"/apis/{version}")["resources"]
            plural = next(r["name"] for r in resources if r["kind"] == fields["kind"] and "/" not in r["name"])
            status, reply = self.request("POST", self.path(plural, api_version=version) + "?fieldValidation=Strict",
                                         document.encode(), "application/yaml")
            assert status == 201, f"{manifest.name}: {fields['kind']} is refused: {reply}"

    def token_of(self, account):
        reply = self.call("POST", self.path("serviceaccounts", account) + "/token", {"spec": {}})
        return reply["status"]["token"]

    def allows(self, account, verb, plural, group=""):
        attributes = {"namespace": self.namespace, "verb": verb, "resource": plural, "group": group}
        review = {"spec": {"user": f"system:serviceaccount:{self.namespace}:{account}",
                           "resourceAttributes": attributes}}
        return self.call("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"]["allowed"]

    def token_file_with(self, account, plural, verbs, group=""):
        """Creates a ServiceAccount that has only these verbs on one resource, and returns its token file."""
        metadata, rbac = {"name": account}, "rbac.authorization.k8s.io"
        self.call("POST", self.path("serviceaccounts"), {"metadata": metadata})
        if verbs:
            self.call("POST", self.path("roles", api_version=f"{rbac}/v1"),
                      {"metadata": metadata, "rules": [{"apiGroups": [group], "resources": [plural], "verbs": verbs}]})
            self.call("POST", self.path("rolebindings", api_version=f"{rbac}/v1"),
                      {"metadata": metadata, "roleRef": {"apiGroup": rbac, "kind": "Role", "name": account},
                       "subjects": [{"kind": "ServiceAccount", "name": account}]})
            wait_until("the role is in effect", lambda: self.allows(account, verbs[0], plural, group))
        file = self.folder / f"token-{account}"
        file.write_text(self.token_of(account))
        return file

    def node_flags(self, token_file=None):
        """The flags of muster-node that replace every in-cluster default."""
        return ["--kubernetes-api-url", self.url, "--kubernetes-ca-file", str(self.ca_file),
                "--kubernetes-token-file", str(token_file or self.token_file),
                "--kubernetes-namespace", self.namespace]
