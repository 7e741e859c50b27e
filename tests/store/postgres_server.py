# SPDX-License-Identifier: Apache-2.0
"""A private PostgreSQL server, and a PgBouncer in front of it, for tests and benchmarks.

    with Postgres() as server:
        start_nodes("--entity-store", server.url)
        server.kill()
        server.start()
        print(server.sql("SELECT count(*) FROM muster_entities"))

No system service is involved. Under root the servers run as `nobody`. They end with the thread that started them.
As a program, `postgres_server.py COMMAND..` runs a command with the URL of a new server in MUSTER_ENTITY_STORE.
"""

import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "src/tools"))

from muster_process import Timeout, free_ports  # noqa: E402

# Where `src/tools/setup` unpacks the programs that are not installed.
UNPACKED = pathlib.Path(os.environ.get("MUSTER_TEST_SERVERS", ROOT / "build-servers"))
INSIDE = "IN_TEST_NAMESPACE"  # as in tests/platform/servers.py, whose enter_namespace() sets it
NOBODY = 65534
USER, PASSWORD, DATABASE = "muster", "correct-horse", "muster"


def find_program(name):
    for root in (UNPACKED / "postgresql", UNPACKED / "pgbouncer", pathlib.Path("/")):
        for pattern in ("usr/lib/postgresql/*/bin", "usr/sbin", "usr/bin"):
            if found := sorted(root.glob(f"{pattern}/{name}")):
                return found[-1]
    raise FileNotFoundError(f"{name} is missing; run src/tools/setup test")


def clean_environment():
    """This program's environment without the variables that point libpq to another server."""
    return {**{name: value for name, value in os.environ.items() if not name.startswith("PG")}, "LC_ALL": "C"}


def run(*command, **options):
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True, check=False,
                          env=clean_environment(), cwd="/", **options)
    assert done.returncode == 0, f"{command}: {done.stderr.strip()}"
    return done.stdout


def wait_until(what, condition, timeout=60.0):
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            raise Timeout(f"not within {timeout:.0f} s: {what}")
        time.sleep(0.02)


def status_of(pid):
    """The state letter and the parent of a process; ("X", 0) once it is gone."""
    try:
        state, parent = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[:2]
    except (OSError, ValueError):
        return "X", 0
    return state, int(parent)


class Server:
    """A process with a folder, a port and a log. Use it in a `with` statement."""

    def __init__(self, host):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="muster-postgres-"))
        self.give_away(self.folder)
        self.host = host
        (self.port,) = free_ports(1, host)
        self.url = self.url_of()
        self.process = None

    def __enter__(self):
        try:
            self.create()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, failure, *_):
        if failure and self.process:
            print(f"-- port {self.port}, exit status {self.process.poll()}\n{self.log()[-3000:]}")
        self.close()

    def url_of(self, database=DATABASE, user=USER, password=PASSWORD):
        return f"postgresql://{user}:{password}@{self.host}:{self.port}/{database}"

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    @staticmethod
    def give_away(path):
        if os.geteuid() == 0:
            os.chown(path, NOBODY, NOBODY)

    def command(self, name, *arguments):
        """The command line of a program that refuses to run as root."""
        program = find_program(name)
        user = [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"] if os.geteuid() == 0 else []
        if user and not all(folder.stat().st_mode & 0o001 for folder in program.parents):
            tree = UNPACKED / program.relative_to(UNPACKED).parts[0]
            if not (self.folder / tree.name).exists():
                shutil.copytree(tree, self.folder / tree.name, symlinks=True)
            program = self.folder / program.relative_to(UNPACKED)
        return ["setpriv", *user, "--pdeathsig", "KILL", str(program), *map(str, arguments)]

    def launch(self, command, is_ready):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=clean_environment(), cwd="/")
        wait_until(f"port {self.port} is ready", lambda: self.process.poll() is not None or is_ready())
        assert self.process.poll() is None, f"the server ended: {self.log()[-2000:]}"

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def stop(self, how=signal.SIGINT):
        """Shuts the server down in order, without waiting for its clients."""
        if self.is_running():
            self.process.send_signal(how)
            self.process.wait(60)

    def close(self):
        self.stop(signal.SIGQUIT)
        shutil.rmtree(self.folder)


class Postgres(Server):
    """A new database cluster. `url` names a database that its user owns; that user is no superuser.

    Clients on TCP need their password. `settings` are those of postgresql.conf.
    """

    def __init__(self, host="127.0.0.1", settings=None):
        super().__init__(host)
        self.data = self.folder / "data"
        self.settings = {"listen_addresses": host, "port": self.port, "unix_socket_directories": self.folder,
                         "dynamic_shared_memory_type": "mmap", **(settings or {})}
        self.filters = []

    def create(self):
        run(*self.command("initdb", "--pgdata", self.data, "--username=postgres", "--no-sync", "--no-locale",
                          "--encoding=UTF8", "--auth-local=trust", "--auth-host=scram-sha-256"))
        with open(self.data / "pg_hba.conf", "a") as rules:
            rules.write("host all all all scram-sha-256\n")  # nodes in other network namespaces
        self.start()
        self.sql(f"CREATE USER {USER} PASSWORD '{PASSWORD}'; CREATE DATABASE {DATABASE} OWNER {USER}", "postgres")

    def start(self):
        """Starts the server again after stop() or kill(), and waits until it has recovered."""
        def is_ready():
            try:
                lines = (self.data / "postmaster.pid").read_text().split("\n")
            except OSError:
                return False
            return lines[0] == str(self.process.pid) and len(lines) > 7 and lines[7].strip() == "ready"

        settings = [f"--{name}={value}" for name, value in self.settings.items()]
        self.launch(self.command("postgres", "-D", self.data, *settings), is_ready)

    def sql(self, statements, database=DATABASE):
        """Runs statements as the superuser, also while TCP is cut off. Returns lines of columns split by |."""
        return run(find_program("psql"), "--no-psqlrc", "--quiet", "--no-align", "--tuples-only",
                   "--set=ON_ERROR_STOP=1",
                   f"--host={self.folder}", f"--port={self.port}", "--username=postgres", f"--dbname={database}",
                   input=statements).strip()

    def children(self):
        return [int(pid) for pid in os.listdir("/proc") if pid.isdigit() and status_of(pid)[1] == self.process.pid]

    def signal_children(self, number):
        """The main process must be stopped: then it neither starts a child nor frees the id of one."""
        children = self.children()
        for pid in children:
            os.kill(pid, number)
        return children

    def suspend_main_process(self):
        self.process.send_signal(signal.SIGSTOP)
        wait_until("the server is stopped", lambda: status_of(self.process.pid)[0] == "T")

    def pause(self):
        """Freezes all processes of the server. The kernel still accepts connections."""
        self.suspend_main_process()
        self.signal_children(signal.SIGSTOP)

    def resume(self):
        self.suspend_main_process()
        self.signal_children(signal.SIGCONT)
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        """SIGKILL for all processes of the server."""
        self.suspend_main_process()
        children = self.signal_children(signal.SIGKILL)
        wait_until("its processes have ended", lambda: all(status_of(pid)[0] in "ZX" for pid in children))
        self.stop(signal.SIGKILL)

    def cut_off(self, only_replies=False):
        """Drops the TCP packets to or from the server. Needs root, and a network namespace that the test has made."""
        assert INSIDE in os.environ, f"enter a network namespace first, and set {INSIDE}"
        rule = ["OUTPUT", "-p", "tcp", "--sport"] if only_replies else ["INPUT", "-p", "tcp", "--dport"]
        rule += [self.port, "-j", "DROP"]
        run("iptables", "-w", "-A", *rule)
        self.filters.append(rule)

    def reconnect(self):
        while self.filters:
            run("iptables", "-w", "-D", *self.filters.pop())

    def close(self):
        self.reconnect()
        if self.is_running():
            self.resume()
        super().close()


class PgBouncer(Server):
    """PgBouncer in transaction mode. Its two connections per database take turns, so a client keeps no session."""

    def __init__(self, server):
        super().__init__(server.host)
        self.server = server

    def stop(self, how=None):
        """It has no data, and no handler for SIGQUIT, which the processes of a background job ignore."""
        super().stop(signal.SIGKILL)

    def create(self):
        def is_ready():
            with socket.socket() as probe:
                return probe.connect_ex((self.host, self.port)) == 0

        users, settings = self.folder / "users", self.folder / "pgbouncer.ini"
        users.write_text(f'"{USER}" "{PASSWORD}"\n')
        settings.write_text(f"""[databases]
* = host={self.server.host} port={self.server.port}
[pgbouncer]
listen_addr = {self.host}
listen_port = {self.port}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = {users}
pool_mode = transaction
default_pool_size = 2
server_round_robin = 1
server_reset_query_always = 1
""")
        self.give_away(users)
        self.give_away(settings)
        self.launch(self.command("pgbouncer", settings), is_ready)


if __name__ == "__main__":
    with Postgres() as private:
        status = subprocess.call(sys.argv[1:], env={**clean_environment(), "MUSTER_ENTITY_STORE": private.url})
    sys.exit(status)
