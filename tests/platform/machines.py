# SPDX-License-Identifier: Apache-2.0
"""Plays the scheduler and the kubelets for a real API server. A container is a muster-node process on loopback."""

import base64
import subprocess
import urllib.request

MISSING_IMAGE = "missing"
SILENT_IMAGE = "silent"  # it is reported as running, but opens no port
FLAGS_OF_THE_BANK = ("--http=", "--provider=")


class Pod:
    """What a kubelet knows about one pod."""

    def __init__(self, name, image, address, machine):
        self.name, self.image, self.address, self.machine = name, image, address, machine
        self.process = None
        self.restarts = 0
        self.state = "Pending"
        self.written = None

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        if self.runs():
            self.process.kill()
            self.process.wait()

    def passes(self, probe, container):
        ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
        url = f"http://{self.address}:{ports.get(probe['port'], probe['port'])}{probe['path']}"
        try:
            with urllib.request.urlopen(url, timeout=5):
                return True
        except OSError:
            return False

    def status(self, container_name):
        is_ready, is_created = self.state == "Ready", self.state != "ImagePullBackOff"
        state = {"waiting": {"reason": self.state}} if self.state.endswith("BackOff") else {"running": {}}
        container = {"name": container_name, "image": self.image, "imageID": "", "ready": is_ready, "state": state,
                     "containerID": f"test://{self.name}-{self.restarts}" if is_created else "",
                     "restartCount": self.restarts,
                     "lastState": {"terminated": {"exitCode": 1, "reason": "Error"}} if self.restarts else {}}
        return {"phase": "Running" if is_created else "Pending", "podIP": self.address,
                "podIPs": [{"ip": self.address}], "conditions": [{"type": "Ready", "status": str(is_ready)}],
                "containerStatuses": [container]}


class Machines:
    """All that a pod gets comes from the objects on the server. Nothing happens between calls of sync()."""

    def __init__(self, program, folder, server, count):
        self.program, self.folder, self.server = program, folder, server
        self.pods = {}
        self.created = 0
        self.crashing = set()  # the images and machines whose containers exit at their start
        self.off = set()
        for number in range(count):
            server.call("POST", "/api/v1/nodes", {"metadata": {"name": f"machine-{number}"}})

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for pod in self.pods.values():
            pod.kill()
            if failure:
                print(f"-- {pod.name}: {pod.image} {pod.state}\n{self.log(pod)[-2000:] if pod.process else ''}")

    def log(self, pod):
        return (self.folder / f"{pod.name}.log").read_text()

    def sync(self):
        items = {item["metadata"]["name"]: item for item in self.server.call("GET", self.server.path("pods"))["items"]}
        for name in self.pods.keys() - items.keys():
            pod = self.pods.pop(name)
            was_running = pod.runs()
            pod.kill()
            assert not was_running, f"{name} was unlisted while it ran"

        for name, item in items.items():
            if name not in self.pods:
                self.schedule(name, item["spec"]["containers"][0]["image"])
            elif self.pods[name].machine in self.off:
                self.pods[name].kill()
                self.pods[name].state = "Off"
            elif "deletionTimestamp" in item["metadata"]:
                self.terminate(self.pods[name])
            else:
                self.run(self.pods[name], item["spec"])

    def schedule(self, name, image):
        usable = [node["metadata"]["name"] for node in self.server.call("GET", "/api/v1/nodes")["items"]
                  if not node["spec"].get("unschedulable") and node["metadata"]["name"] not in self.off]
        machine = min(usable, key=[pod.machine for pod in self.pods.values()].count)
        status, reply = self.server.request("POST", self.server.path("pods", name) + "/binding",
                                            {"metadata": {"name": name}, "target": {"name": machine}})
        assert status in (201, 404), reply  # a controller deletes an unbound pod at once
        self.created += 1
        self.pods[name] = Pod(name, image, f"127.1.0.{self.created}", machine)

    def terminate(self, pod):
        if not pod.runs():
            self.server.call("DELETE", self.server.path("pods", pod.name) + "?gracePeriodSeconds=0")
        elif pod.state != "Terminating":
            pod.process.terminate()
        pod.state = "Terminating"

    def run(self, pod, spec):
        [container] = spec["containers"]
        if pod.image == MISSING_IMAGE:
            pod.state = "ImagePullBackOff"
        elif pod.image == SILENT_IMAGE:
            pod.state = "Silent"
        elif {pod.image, pod.machine} & self.crashing:
            pod.kill()
            pod.state, pod.restarts = "CrashLoopBackOff", max(pod.restarts, 1)
        else:
            if not pod.runs():
                self.start(pod, spec)
            pod.state = "Ready" if pod.passes(container["readinessProbe"]["httpGet"], container) else "NotReady"

        if (status := pod.status(container["name"])) != pod.written:
            patch = [{"op": "add", "path": f"/status/{field}", "value": value} for field, value in status.items()]
            self.server.call("PATCH", self.server.path("pods", pod.name) + "/status", patch,
                             "application/json-patch+json")
            pod.written = status

    def start(self, pod, spec):
        [container] = spec["containers"]
        assert "envFrom" not in container
        arguments = [self.mounted(argument.replace("$(POD_IP)", pod.address), spec) for argument in container["args"]
                     if not argument.startswith(FLAGS_OF_THE_BANK)]
        token_file = self.folder / f"{pod.name}.token"
        token_file.write_text(self.server.token_of(spec["serviceAccountName"]))

        pod.restarts += pod.process is not None
        command = ["setpriv", "--pdeathsig", "KILL", self.program, *arguments, *self.server.node_flags(token_file),
                   f"--management-listen={pod.address}:8558", "--log-level=info"]
        with open(self.folder / f"{pod.name}.log", "ab") as log:
            pod.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log)

    def mounted(self, argument, spec):
        """The argument, with the path of a Secret's volume replaced by a folder that has its files."""
        for mount in spec["containers"][0]["volumeMounts"]:
            [volume] = [one for one in spec["volumes"] if one["name"] == mount["name"]]
            if mount["mountPath"] not in argument:
                continue
            secret = self.server.call("GET", self.server.path("secrets", volume["secret"]["secretName"]))
            for key, value in secret["data"].items():
                if not (file := self.folder / key).exists():
                    file.touch(0o600)
                    file.write_bytes(base64.b64decode(value))
            argument = argument.replace(mount["mountPath"], str(self.folder))
        return argument
