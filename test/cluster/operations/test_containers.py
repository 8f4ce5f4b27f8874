"""The nodes of compose.yaml and kubernetes.yaml in packaging/containers/, started as those tools start them.

There is no container engine here. Instead each node has a network namespace with the address of its container, and a
mount namespace with the files that its container has: the volume, the secret, and names for the others. It gets the
arguments, the environment and the user that the files give it, and nothing else. Two classes imitate `docker` and
`kubectl`, as far as docs/reference/containers.md uses them."""

import json
import os
import re
import shlex
import shutil
import string
import subprocess
from pathlib import Path

import hosts
import pytest
import yaml
from client import DEADLINE_S, wait_until
from cluster import Cluster
from node import Node
from process import BINARY

CONTAINERS = Path(__file__).resolve().parents[3] / "packaging/containers"
USER = 800  # and the group, of the image

pytestmark = pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))

# ---- What the formats allow, of what the examples use. A field that is new there is looked up and added here.

TEXT, NAME, QUANTITY = ".+", "[a-z0-9]([-a-z0-9]*[a-z0-9])?", "[0-9]+(m|Mi|Gi)?"
LABELS = {str: TEXT}
METADATA = {"name": NAME, "labels": LABELS}
SELECTOR = {"matchLabels": LABELS}
PROBE = {"httpGet": {"path": "/.*", "port": NAME}, "periodSeconds": int, "timeoutSeconds": int, "failureThreshold": int}
AFFINITY = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": TEXT, "labelSelector": SELECTOR}]}
CONTAINER = {
    "name": NAME, "image": TEXT, "imagePullPolicy": "Always|IfNotPresent|Never", "args": [TEXT],
    "env": [{"name": r"\w+", "value": TEXT, "valueFrom": {"fieldRef": {"fieldPath": r"metadata\.name(space)?"}}}],
    "ports": [{"name": "[a-z]{1,15}", "containerPort": int, "protocol": "TCP|UDP"}],
    "lifecycle": {"preStop": {"sleep": {"seconds": int}}},
    "startupProbe": PROBE, "livenessProbe": PROBE, "readinessProbe": PROBE,
    "resources": {"requests": {str: QUANTITY}, "limits": {str: QUANTITY}},
    "securityContext": {"allowPrivilegeEscalation": bool, "readOnlyRootFilesystem": bool,
                        "capabilities": {"drop": [TEXT]}},
    "volumeMounts": [{"name": NAME, "mountPath": "/.+", "readOnly": bool}],
}  # fmt: skip
POD = {
    "terminationGracePeriodSeconds": int, "restartPolicy": "Always|OnFailure|Never",
    "affinity": {"podAntiAffinity": AFFINITY},
    "securityContext": {"runAsNonRoot": bool, "runAsUser": int, "runAsGroup": int, "fsGroup": int,
                        "seccompProfile": {"type": "RuntimeDefault"}},
    "initContainers": [CONTAINER], "containers": [CONTAINER],
    "volumes": [{"name": NAME, "secret": {"secretName": NAME, "defaultMode": int},
                 "persistentVolumeClaim": {"claimName": NAME}, "emptyDir": {}}],
}  # fmt: skip
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": QUANTITY}}}
KINDS = {
    "Service": ("v1", {
        "clusterIP": "None", "publishNotReadyAddresses": bool, "selector": LABELS,
        "ports": [{"name": NAME, "port": int, "protocol": "TCP|UDP"}],
    }),
    "PodDisruptionBudget": ("policy/v1", {"maxUnavailable": int, "selector": SELECTOR}),
    "StatefulSet": ("apps/v1", {
        "serviceName": NAME, "replicas": int, "podManagementPolicy": "OrderedReady|Parallel", "selector": SELECTOR,
        "template": {"metadata": METADATA, "spec": POD},
        "updateStrategy": {"type": "OnDelete", "rollingUpdate": None},
        "volumeClaimTemplates": [{"metadata": METADATA, "spec": CLAIM}],
    }),
    "Pod": ("v1", POD),
    "PersistentVolumeClaim": ("v1", CLAIM),
    "CronJob": ("batch/v1", {
        "schedule": r"([\d*]+ ){4}[\d*]+", "concurrencyPolicy": "Allow|Forbid|Replace",
        "jobTemplate": {"spec": {"template": {"spec": POD}}},
    }),
}  # fmt: skip
SERVICE = {
    "image": TEXT, "restart": "no|always|on-failure|unless-stopped", "stop_grace_period": "[0-9]+s",
    "environment": {str: TEXT}, "ports": [r"[\d.]+:\d+:\d+"], "volumes": [f"[a-z]{NAME}:/.+"],
}  # fmt: skip
VOLUMES = {str: None, "coracle-secret": {"external": bool, "name": NAME}}
COMPOSE = {"name": NAME, "services": {str: SERVICE}, "volumes": VOLUMES}


def check(value, shape, where):
    """A shape is a type, an expression for a text, a list with the shape of its elements, or a mapping with the shape
    of each member; `str` there stands for any name."""
    if isinstance(shape, dict):
        assert isinstance(value, dict), where
        for name, member in value.items():
            assert name in shape or str in shape, f"{where}: is there a field {name}?"
            check(member, shape.get(name, shape.get(str)), f"{where}.{name}")
    elif isinstance(shape, list):
        assert isinstance(value, list), where
        for element in value:
            check(element, shape[0], f"{where}[]")
    elif isinstance(shape, str):
        assert isinstance(value, str) and re.fullmatch(shape, value), f"{where}: {value!r}"
    else:
        assert value is None if shape is None else type(value) is shape, f"{where}: {value!r}"


# ---- Containers


class Container(Node):
    """One node. It has the files {path: (text, mode)}, and its data at the path `volume`. The files are root's,
    except those of mode 600."""

    empty_volumes = ("/tmp",)  # their paths; the image's own /tmp is like one, unless the root is read-only
    token = None  # the test's requests carry it, unless they name their own headers

    def __init__(self, folder, place, name, host_name, words, environment, volume, files):
        super().__init__(folder, hosts.ELECTION_PORT, name, port=hosts.HTTP_PORT)
        self.place, self.host, self.host_name = place, place.address, host_name
        self.words, self.variables, self.volume, self.files = words, environment, volume, files

    @property
    def url(self):
        return f"http://{self.host_name}:{self.port}"

    def request(self, method, path, body=None, headers=None, **options):
        if headers is None and self.token is not None:
            headers = {"Authorization": f"Bearer {self.token}"}
        return super().request(method, path, body, headers, **options)

    def running(self, words):
        """A command as it is run in the container: by its user, who can write to the volumes only."""
        data = self.folder / "volume"
        data.mkdir(exist_ok=True)
        os.chown(data, USER, USER)
        lines = ["set -e", *(f"mount -t tmpfs -o mode=755 tmpfs {folder}" for folder in ("/etc", "/run", "/var/lib"))]
        lines += [f"touch /run/coracle; mount --bind {BINARY} /run/coracle"]
        lines += [f"mkdir -p {self.volume}; mount --bind {data} {self.volume}"]
        for path, (text, mode) in self.files.items():
            lines.append(f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}")
            lines.append(f"chown {USER if mode == 0o600 else 0}:{USER} {path}; chmod {mode:o} {path}")
        lines.append("PATH=/usr/bin:/bin; cd /")  # the tests' own PATH is in /tmp
        lines += [f"mount -t tmpfs -o ro tmpfs {folder}" for folder in ("/tmp", "/var/tmp")]
        lines += [f"mount -t tmpfs tmpfs {folder}" for folder in self.empty_volumes]
        lines.append(f'exec setpriv --reuid {USER} --regid {USER} --clear-groups env -i "$@"')
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        script = ["unshare", "--mount", "sh", "-c", "\n".join(lines), "sh"]
        return [*hosts.entering(self.place.namespace), *script, *variables, *words]

    def arguments(self):
        return self.running(self.words)

    def run(self, words, stdin="", status=0):
        """Returns what the command prints."""
        done = subprocess.run(self.running(words), input=stdin, capture_output=True, text=True, timeout=DEADLINE_S)
        assert done.returncode == status, f"{self}: {words}: {done.stdout}{done.stderr}"
        return done.stdout

    def wipe(self):
        assert not self.is_running, self
        shutil.rmtree(self.folder / "volume")
        (self.folder / "volume").mkdir()


@pytest.fixture(scope="module")
def network():
    with hosts.Network(5) as network:
        yield network


def image():
    """(entry point, its arguments, environment, health check, where its data is) of the Containerfile."""
    text = (CONTAINERS / "Containerfile").read_text().replace("\\\n", " ").rpartition("\nFROM ")[2]
    words = ("ENTRYPOINT", "CMD", "HEALTHCHECK .* CMD")
    entry_point, arguments, health = (json.loads(re.search(f"^{word} (.*)$", text, re.M)[1]) for word in words)
    variables = dict(word.split("=", 1) for word in shlex.split(re.search("^ENV (.*)$", text, re.M)[1]))
    variables["PATH"] = "/run"  # where Container puts the program; the image has no other
    return entry_point, arguments, variables, health, re.search("^VOLUME (.*)$", text, re.M)[1]


def objects(name, folder=CONTAINERS):
    """{(kind, name): spec} of a file for Kubernetes."""
    found = {}
    for thing in yaml.safe_load_all((folder / name).read_text()):
        version, spec = KINDS[thing["kind"]]
        shape = {"apiVersion": version, "kind": TEXT, "metadata": METADATA, "spec": spec}
        check(thing, shape, f"{thing['kind']} {thing['metadata']['name']}")
        found[thing["kind"], thing["metadata"]["name"]] = thing["spec"]
    return found


def type_commands(name, nodes):
    """Types the commands for tokens that the file has at its top, in the containers that it names; what they print."""
    pattern = r"^# +\S+ .*\bexec (\S+) (?:-- )?(coracle token [^>\n]*)"
    commands = re.findall(pattern, (CONTAINERS / name).read_text(), re.M)
    by_name = {node.name: node for node in nodes}
    return [by_name[place].run(shlex.split(command)) for place, command in commands]


def close_cluster(name, nodes):
    """As the file says; requests without a token get nothing then. Returns the header with a token."""
    token, _ = type_commands(name, nodes)
    header = {"Authorization": f"Bearer {token.strip()}"}
    assert nodes[0].get("/v1/cluster", headers=header).status == 200
    for node in nodes:
        wait_until("it is closed", lambda node=node: node.get("/v1/cluster").status == 401)
    return header


def new_secret():
    """As the examples make it: a shell takes the line end away."""
    return subprocess.run([BINARY, "secret", "generate"], capture_output=True, text=True, check=True).stdout.rstrip()


# ---- Stand-ins for the tools


class Engine:
    """Has the containers by their names. A subclass starts them, and carries out its tool's commands in do()."""

    def __init__(self, cluster):
        self.cluster, self.containers, self.host_files, self.token = cluster, {}, {}, None
        self.folder = shutil.copytree(CONTAINERS, cluster.folder.parent / "files", ignore=shutil.ignore_patterns(".*"))

    def add(self, place, name, *others):
        self.containers[name] = Container(self.cluster.folder / name, place, name, *others)
        self.containers[name].token = self.token
        return self.containers[name]

    def stop(self, names):
        for name in names:
            assert not self.containers[name].is_running or self.containers[name].stop() == 0

    def succeeds(self, line, pattern):
        try:
            return re.search(pattern, self.type(line))
        except AssertionError:  # the command's exit status
            return None

    def type(self, line):
        """Types a line of the manual, which may have a loop, a grep or a redirection, or edit a file."""
        if line.startswith(("echo ", "sed ")):
            return subprocess.check_output(["sh", "-c", line], cwd=self.folder, text=True)
        if loop := re.fullmatch(r"until (.*?)(?: \| grep '(.*)')?; do sleep 1; done", line):
            return wait_until(line, lambda: self.succeeds(loop[1], loop[2] or ""), every_s=0.2)
        command, arrow, file = re.fullmatch(rf"{self.program} (.*?)(?: ([<>])(\S+))?", line).groups()
        printed = self.do(shlex.split(command), self.host_files[file] if arrow == "<" else "")
        if arrow == ">":
            self.host_files[file] = printed
        return printed


class Compose(Engine):
    program = "docker"

    def __init__(self, cluster, network):
        super().__init__(cluster)
        # Compose replaces $NAME and ${NAME}; $$ is a dollar.
        text = string.Template((CONTAINERS / "compose.yaml").read_text())
        compose = {name: part for name, part in yaml.safe_load(text.safe_substitute()).items() if name[:2] != "x-"}
        check(compose, COMPOSE, "compose.yaml")
        services = compose["services"]
        assert len({port.rpartition(":")[0] for one in services.values() for port in one["ports"]}) == len(services)
        assert all(port.startswith("127.0.0.1:") for one in services.values() for port in one["ports"]), "it is open"
        assert compose["name"] == "coracle"
        entry_point, arguments, variables, _, data = image()
        secret_volume, words = re.search(rf"docker run -v (\S+):{data} .*/coracle (.*)", text.template).groups()
        assert compose["volumes"][secret_volume] == {"external": True, "name": secret_volume}
        subprocess.run([BINARY, *words.split()], cwd=cluster.folder.parent, check=True)
        made = cluster.folder.parent / words.split()[-1]
        names = "".join(f"{place.address} {name}\n" for place, name in zip(network.hosts, services))
        self.volumes, self.environments = {}, {}
        for place, (name, service) in zip(network.hosts, services.items()):
            (volume, path), (shared, folder, access) = (mount.split(":") for mount in service["volumes"])
            assert volume in compose["volumes"] and path == data and (shared, access) == (secret_volume, "ro")
            assert service["ports"][0].endswith(f":{hosts.HTTP_PORT}")
            secret = made.read_text(), made.stat().st_mode & 0o777
            files = {f"{folder}/{made.name}": secret, "/etc/hosts": (names, 0o444)}
            self.environments[name] = variables | service["environment"]
            node = self.add(place, name, name, entry_point + arguments, self.variables_of(name), path, files)
            self.volumes[f"coracle_{volume}"] = node
            cluster.nodes.append(node.start())

    def variables_of(self, name):
        """Replaces each ${NAME:-DEFAULT}, by the file .env."""
        file = self.folder / ".env"
        given = dict(line.split("=", 1) for line in file.read_text().splitlines()) if file.exists() else {}
        return {
            variable: re.sub(r"\$\{(\w+):-(\w*)\}", lambda match: given.get(match[1], match[2]), value)
            for variable, value in self.environments[name].items()
        }

    def do(self, words, stdin):
        match words:
            case ["compose", "exec", "-T", name, *command] | ["compose", "exec", name, *command]:
                assert self.containers[name].is_running
                return self.containers[name].run(command, stdin)
            case ["run", "--rm", "-v", mount, "localhost/coracle", *arguments]:
                return self.volumes[mount.removesuffix(f":{image()[4]}")].run(image()[0] + arguments)
            case ["compose", "up", "--detach", "--force-recreate", name]:
                self.stop([name])
                self.containers[name].start()
            case ["compose", "up", "--detach", *names]:
                for name in names or self.containers:
                    self.containers[name].variables = self.variables_of(name)
                    self.containers[name].start()
            case ["compose", "rm", "--stop", "--force", *names] | ["compose", "down", *names]:
                self.stop(names or self.containers)
            case ["volume", "rm", "--force", *names] | ["volume", "rm", *names]:
                for name in names:
                    self.volumes[name].wipe()
            case _:
                pytest.fail(f"no stand-in for {words}")


class Kubernetes(Engine):
    program = "kubectl"

    def __init__(self, cluster, network):
        super().__init__(cluster)
        self.places = {f"coracle-{number}": place for number, place in enumerate(network.hosts)}
        self.dns = "".join(f"{place.address} {name}.coracle {self.full(name)}\n" for name, place in self.places.items())
        self.dns += f"{network.hosts[1].address} coracle-client\n"
        self.secret, self.deleted_claims = new_secret(), set()
        self.do(["apply", "-f", "kubernetes.yaml"], "")
        for node in cluster.nodes:
            node.wait_ready()
        (self.token,) = wait_until("there is a token", lambda: type_commands("kubernetes.yaml", cluster.nodes))
        self.token = self.token.strip()
        for node in cluster.nodes:
            node.token = self.token

    @staticmethod
    def full(name):
        return f"{name}.coracle.shop.svc.cluster.local"

    def apply(self):
        """Reads kubernetes.yaml, whose objects must fit each other."""
        specs = objects("kubernetes.yaml", self.folder)
        spec = specs["StatefulSet", "coracle"]
        pod, labels = spec["template"]["spec"], spec["template"]["metadata"]["labels"]
        assert spec["serviceName"] == "coracle" and specs["Service", "coracle"]["clusterIP"] == "None"
        assert spec["updateStrategy"]["type"] == "OnDelete"
        for other in specs.values():
            assert other["selector"].get("matchLabels", other["selector"]) == labels == {"app": "coracle"}
        (self.container,), self.replicas = pod["containers"], spec["replicas"]
        assert {pod["securityContext"][field] for field in ("runAsUser", "runAsGroup", "fsGroup")} == {USER}
        assert self.container["lifecycle"]["preStop"]["sleep"]["seconds"] < pod["terminationGracePeriodSeconds"] / 2
        mounts = {mount["name"]: mount["mountPath"] for mount in self.container["volumeMounts"]}
        self.empty_volumes = [mounts.pop(volume["name"]) for volume in pod["volumes"] if "emptyDir" in volume]
        (claim,), (volume,) = spec["volumeClaimTemplates"], [each for each in pod["volumes"] if "secret" in each]
        self.claim = claim["metadata"]["name"]
        assert set(mounts) == {self.claim, volume["name"]}
        self.data = mounts[self.claim]
        self.files = {f"{mounts[volume['name']]}/secret": (self.secret, volume["secret"]["defaultMode"])}

    def start_pod(self, name):
        entry_point, _, variables, _, _ = image()
        # Of a service with an address of its own each pod that starts later has variables.
        variables |= {"CORACLE_CLIENT_SERVICE_HOST": "10.0.0.1", "CORACLE_CLIENT_PORT": "tcp://10.0.0.1:8001"}
        fields, place = {"metadata.name": name, "metadata.namespace": "shop"}, self.places[name]
        for given in self.container["env"]:
            variables[given["name"]] = given.get("value") or fields[given["valueFrom"]["fieldRef"]["fieldPath"]]
        words = [re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], word) for word in self.container["args"]]
        if name not in self.containers:
            self.cluster.nodes.append(self.add(place, name, self.full(name), [], {}, self.data, {}))
        node = self.containers[name]
        node.place, node.host, node.words, node.variables = place, place.address, entry_point + words, variables
        # Kubernetes writes the first line. The others stand in for its name server.
        names = f"{place.address} {self.full(name)} {name}\n" + self.dns.replace(self.full(name), "")
        node.files, node.empty_volumes = self.files | {"/etc/hosts": (names, 0o444)}, self.empty_volumes
        node.start()
        wait_until("the program runs", lambda: any(file.stat().st_size for file in node.log_files()[-2:]))

    def control(self):
        """Does the work of the controllers. A deleted claim stays while its pod runs."""
        wanted = list(self.places)[: self.replicas]
        self.stop(node.name for node in self.cluster.nodes if node.name not in wanted)
        for node in self.cluster.nodes:
            if (claim := f"{self.claim}-{node.name}") in self.deleted_claims and not node.is_running:
                self.deleted_claims.remove(claim)
                node.wipe()
        for name in wanted:
            if name not in self.containers or not self.containers[name].is_running:
                self.start_pod(name)

    def add_other_pod(self, name, pod, variables, token=""):
        """Adds a pod with the volume of the backups."""
        (container,) = pod["containers"]
        volumes = {volume["name"]: volume for volume in pod["volumes"]}
        (data, claim), *secrets = ((m["mountPath"], volumes[m["name"]]) for m in container["volumeMounts"])
        claim_name = claim["persistentVolumeClaim"]["claimName"]
        assert ("PersistentVolumeClaim", claim_name) in objects("kubernetes-backup.yaml")
        variables |= {variable["name"]: variable["value"] for variable in container.get("env", [])}
        files = {f"{path}/token": (token, secret["secret"]["defaultMode"]) for path, secret in secrets}
        files["/etc/hosts"] = self.dns, 0o444
        place, folder = self.places["coracle-0"], self.cluster.folder / claim_name
        self.containers[name] = Container(folder, place, name, name, container["args"], variables, data, files)
        self.containers[name].empty_volumes = ()
        return self.containers[name]

    def back_up(self):
        """Runs the job of kubernetes-backup.yaml with a token of its own, and returns its file."""
        (token,) = type_commands("kubernetes-backup.yaml", self.cluster.nodes)
        pod = objects("kubernetes-backup.yaml")["CronJob", "coracle-backup"]["jobTemplate"]["spec"]["template"]["spec"]
        entry_point, _, variables, _, _ = image()
        job = self.add_other_pod("backup", pod, variables, token)
        job.run(entry_point + job.words)
        (saved,) = (job.folder / "volume").iterdir()
        return saved

    def do(self, words, stdin):
        match words:
            case ["exec", "-i", name, "--", *command] | ["exec", name, "--", *command]:
                return self.containers[name].run(command, stdin if "-i" in words else "")
            case ["apply", "-f", "kubernetes.yaml"]:
                self.apply()
            case ["apply", "-f", file]:
                (((_, name), pod),) = objects(file).items()
                self.add_other_pod(name, pod, {"PATH": "/usr/bin:/bin"})
            case ["wait", "--for=condition=Ready", pod, _]:
                assert pod.removeprefix("pod/") in self.containers
            case ["set", "env", "statefulset/coracle", setting]:
                self.container["env"].append(dict(zip(("name", "value"), setting.split("="))))
            case ["scale", "statefulset/coracle", replicas]:
                self.replicas = int(replicas.removeprefix("--replicas="))
            case ["patch", "statefulset/coracle", "-p", patch]:
                (changed,) = json.loads(patch)["spec"]["template"]["spec"]["containers"]
                assert changed["name"] == self.container["name"]
                self.container |= changed
            case ["delete", "pod", "-l", "app=coracle", *names] | ["delete", "pod", *names]:
                self.stop(names or [node.name for node in self.cluster.nodes])
            case ["delete", "pvc", *names, "--wait=false"] | ["delete", "pvc", *names]:
                self.deleted_claims.update(names)
            case _:
                pytest.fail(f"no stand-in for {words}")
        self.control()


@pytest.fixture
def start(network, make_cluster, tmp_path):
    """Starts the containers of Compose or Kubernetes, which become a cluster that takes writes."""

    def run(kind):
        engine = kind(make_cluster.adopt(Cluster(tmp_path / "containers", 0)), network)
        leader, _ = engine.cluster.wait_formed()
        assert leader.put("oar", "{}").status == 201
        return engine

    return run


# ---- The examples


@pytest.mark.parametrize("program", [[], ["coracle"], ["/usr/bin/coracle"]], ids=str)
def test_the_entry_point(program):
    """Goal: `docker run IMAGE secret generate` works, and so do command lines for 0.2.0, which name the program."""
    _, *arguments = image()[0]
    printed = subprocess.check_output([BINARY, *arguments, *program, "secret", "generate"])
    assert re.fullmatch(b"[0-9a-f]{64}\n", printed)


def test_the_manual_has_the_files_commands():
    """Goal: docs/install.md and the comments in the files give the same commands to build and start."""
    page = (CONTAINERS.parents[1] / "docs/install.md").read_text().splitlines()
    for name in ("Containerfile", "compose.yaml"):
        commands = re.findall(r"^# (    (?!.* token ).*)", (CONTAINERS / name).read_text(), re.M)
        assert commands and [command for command in commands if command not in page] == []


def test_the_image_is_open_only_with_the_manuals_options(make_cluster, network, tmp_path):
    entry_point, arguments, variables, _, data = image()
    line = re.search("docker run --detach .*", (CONTAINERS / "Containerfile").read_text())[0]
    assert re.findall(r" -p (\S+):\d+:\d+", line) == ["127.0.0.1"]
    cluster = make_cluster.adopt(Cluster(tmp_path / "containers", 0))
    for place, name, given in zip(network.hosts, ("bare", "manual"), ({}, dict(re.findall(r" -e (\w+)=(\S+)", line)))):
        words = entry_point + arguments
        cluster.nodes.append(Container(cluster.folder / name, place, name, name, words, variables | given, data, {}))
    bare, manual = (node.wait_ready() for node in cluster.start().nodes)

    assert manual.put("oar", "{}").status == 201
    refusal = bare.put("oar", "{}")
    assert refusal.status == 401
    bare.token = bare.run(shlex.split(refusal.json()["detail"].rpartition(": ")[2])).strip()
    assert bare.put("oar", "{}").status == 201


def test_compose(start):
    """Goal: `docker compose up` gives a cluster. Its containers are healthy only with a majority, and their health
    check is never refused, which would raise an alert."""
    nodes, health = start(Compose).cluster.nodes, image()[3]
    token = close_cluster("compose.yaml", nodes)

    def refusals(node):
        return re.findall(rb"coracle_requests_refused_total{.*", node.get("/metrics", headers=token).body)

    for node in nodes:
        before = refusals(node)
        assert wait_until("it is healthy", lambda node=node: node.run(health)) == "ready\n"
        assert refusals(node) == before != []
    assert json.loads(wait_until("it answers", lambda: nodes[0].run([*health, "--output=json"])))["status"] == "ok"
    nodes[0].run([*health, "--watch"], status=2)
    for node in nodes[1:]:
        node.kill()
    nodes[0].run(health, status=1)


def test_kubernetes(start):
    """Goal: the nodes become a cluster, all probes are answered, and the nightly job saves what there is."""
    pods = start(Kubernetes)
    container = pods.container
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    assert [node.get("/v1/collections/items/oar", headers={}).status for node in pods.cluster.nodes] == [401] * 3
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        asked = container[probe]["httpGet"]
        assert ("indexes=true" in asked["path"]) == (probe == "startupProbe")
        for node in pods.cluster.nodes:
            assert ports[asked["port"]] == node.port and node.get(asked["path"], headers={}).status == 200, probe
    saved = pods.back_up()
    assert re.fullmatch(r"coracle-\d{8}T\d{6}Z\.ndjson", saved.name)
    assert '"id":"oar"' in saved.read_text() and '{"end":true,"documents":1,' in saved.read_text()
    assert '"anyone"' in saved.read_text() and '"shop"' in saved.read_text()


def test_commands_with_temporary_files_work_in_a_pod(start):
    """Goal: the pod's root is read-only, and `kubectl exec` can set no TMPDIR."""
    pod = start(Kubernetes).containers["coracle-0"]
    assert "oar" in pod.run(["coracle", "export", "--format", "postgresql"])
    pod.run(["coracle", "export", "--format", "sqlite", "--file", "/var/lib/coracle/shop.db"])

    # An import into a serial table reads its input twice.
    schema = {"properties": {"id": {"type": "integer", "x-serial": True}, "name": {"type": "string"}}}
    pod.run(["coracle", "schema", "boats", "--set", "-", "--table"], json.dumps(schema))
    rows = "".join(json.dumps({"name": "x" * 1000}) + "\n" for _ in range(3000))
    importing = pod.running(["coracle", "import", "-", "--collection", "boats"])
    done = subprocess.run(importing, input=rows, capture_output=True, text=True)
    assert done.returncode == 0 and "TMPDIR" not in done.stderr, done.stderr


def test_a_new_pod_announces_its_own_address(start, network):
    """Goal: the leader reaches a pod while the name server still has the address of the previous one."""
    pods = start(Kubernetes)
    _, (follower, _) = pods.cluster.wait_formed()
    pods.places[follower.name] = network.hosts[-1]
    pods.do(["delete", "pod", follower.name], "")
    assert follower.wait_ready().host == network.hosts[-1].address


@pytest.mark.long
@pytest.mark.parametrize("kind", [Compose, Kubernetes])
def test_the_page(start, kind):
    """Goal: each procedure of the manual has its effect, and ends with a whole cluster that has the data."""
    engine = start(kind)
    cluster = engine.cluster
    _, second, third = cluster.nodes
    page = (CONTAINERS.parents[1] / "docs/reference/containers.md").read_text()
    blocks = [block for block in re.findall(r"```sh\n(.*?)```", page, re.S) if kind.program in block]

    def follow(blocks_n=1, voters=3):
        for line in "".join(blocks.pop(0) for _ in range(blocks_n)).splitlines():
            engine.type(line.strip().removesuffix(" &&"))  # any line that fails ends the test
        leader, followers = cluster.wait_formed()
        assert len(followers) + 1 == leader.view()["size"] == voters
        assert all(node.get("/v1/collections/items/oar").status == 200 for node in cluster.running)
        return leader

    follow()
    assert third.starts == 2
    if kind is Kubernetes:
        follow(voters=5)
        follow()
        engine.back_up()
    old_id = second.about()["id"]
    follow()
    assert second.about()["id"] != old_id
    for node in (second, third):
        node.kill()
        node.wipe()
    follow(blocks_n=2)
    assert follow().request("DELETE", "/v1/collections/items?drop=true").status == 204
    old = follow().get("/v1/collections/items/oar")

    # Every revision is a possible ETag and fencing token of the lost cluster.
    for node in cluster.nodes:
        node.kill()
        node.wipe()
    assert follow().get("/v1/collections/items/oar").revision > int(old.header("coracle-revision"))
    assert blocks == []
