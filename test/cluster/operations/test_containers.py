"""The nodes of compose.yaml and kubernetes.yaml in packaging/containers/, started as those tools start them.

There is no container engine here. Instead each node has a network namespace with the address of its container, and a
mount namespace with the files that its container has: the volume, the secret, and names for the others. It gets the
arguments, the environment and the user that the files give it, and nothing else."""

import json
import os
import re
import shlex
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
    "env": [{"name": r"\w+", "value": TEXT, "valueFrom": {"fieldRef": {"fieldPath": r"metadata\.name"}}}],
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
                 "persistentVolumeClaim": {"claimName": NAME}}],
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
        "volumeClaimTemplates": [{"metadata": METADATA, "spec": CLAIM}],
    }),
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

    def __init__(self, folder, place, name, host_name, words, environment, volume, files):
        super().__init__(folder, hosts.ELECTION_PORT, name, port=hosts.HTTP_PORT)
        self.place, self.host, self.host_name = place, place.address, host_name
        self.words, self.variables, self.volume, self.files = words, environment, volume, files

    @property
    def url(self):
        return f"http://{self.host_name}:{self.port}"

    def running(self, words):
        """A command as it is run in the container: by its user, who can write to the volume only."""
        data = self.folder / "volume"
        data.mkdir(exist_ok=True)
        os.chown(data, USER, USER)
        lines = ["set -e", *(f"mount -t tmpfs -o mode=755 tmpfs {folder}" for folder in ("/etc", "/run", "/var/lib"))]
        lines += [f"touch /run/coracle; mount --bind {BINARY} /run/coracle"]
        lines += [f"mkdir -p {self.volume}; mount --bind {data} {self.volume}"]
        for path, (text, mode) in self.files.items():
            lines.append(f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}")
            lines.append(f"chown {USER if mode == 0o600 else 0}:{USER} {path}; chmod {mode:o} {path}")
        lines.append("mount -t tmpfs -o ro tmpfs /tmp; cd /; PATH=/usr/bin:/bin")  # the tests' own PATH is in /tmp
        lines.append(f'exec setpriv --reuid {USER} --regid {USER} --clear-groups env -i "$@"')
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        script = ["unshare", "--mount", "sh", "-c", "\n".join(lines), "sh"]
        return [*hosts.entering(self.place.namespace), *script, *variables, *words]

    def arguments(self):
        return self.running(self.words)

    def run(self, words):
        """What the command prints; it has to succeed."""
        done = subprocess.run(self.running(words), capture_output=True, text=True, timeout=DEADLINE_S, check=False)
        assert done.returncode == 0, f"{self}: {words}: {done.stdout}{done.stderr}"
        return done.stdout


@pytest.fixture
def run_all(network, make_cluster, tmp_path):
    """Starts [(name, its host's name, what Container() takes then)], which become a cluster that takes writes."""

    def run(containers):
        cluster = make_cluster.adopt(Cluster(tmp_path / "containers", 0))
        names = "".join(f"{place.address} {host}\n" for place, (_, host, *_) in zip(network.hosts, containers))
        names += f"{network.hosts[1].address} coracle-client\n"  # the service that kubernetes.yaml has for clients
        for place, (name, *others, files) in zip(network.hosts, containers):
            files = files | {"/etc/hosts": (names, 0o444)}
            cluster.nodes.append(Container(tmp_path / name, place, name, *others, files))
        cluster.start()
        leader, _ = cluster.wait_formed()
        assert leader.put("oar", "{}").status == 201
        return cluster.nodes

    return run


def image():
    """(entry point, its arguments, environment, health check, where its data is) of the Containerfile."""
    text = (CONTAINERS / "Containerfile").read_text().replace("\\\n", " ").rpartition("\nFROM ")[2]
    words = ("ENTRYPOINT", "CMD", "HEALTHCHECK .* CMD")
    entry_point, arguments, health = (json.loads(re.search(f"^{word} (.*)$", text, re.M)[1]) for word in words)
    variables = dict(word.split("=", 1) for word in shlex.split(re.search("^ENV (.*)$", text, re.M)[1]))
    variables["PATH"] = "/run"  # where Container puts the program; the image has no other
    return entry_point, arguments, variables, health, re.search("^VOLUME (.*)$", text, re.M)[1]


def objects(name):
    """{(kind, name): spec} of a file for Kubernetes."""
    found = {}
    for thing in yaml.safe_load_all((CONTAINERS / name).read_text()):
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
    """As the file says; requests without a token get nothing then."""
    token, _ = type_commands(name, nodes)
    assert nodes[0].get("/v1/cluster", headers={"Authorization": f"Bearer {token.strip()}"}).status == 200
    for node in nodes:
        wait_until("it is closed", lambda node=node: node.get("/v1/cluster").status == 401)


def new_secret():
    """As the examples make it: a shell takes the line end away."""
    return subprocess.run([BINARY, "secret", "generate"], capture_output=True, text=True, check=True).stdout.rstrip()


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


def test_compose(run_all, tmp_path):
    """Goal: `docker compose up` gives a cluster, whose containers are healthy."""
    # Compose replaces $NAME and ${NAME}; $$ is a dollar.
    text = string.Template((CONTAINERS / "compose.yaml").read_text())
    compose = {name: part for name, part in yaml.safe_load(text.safe_substitute()).items() if not name.startswith("x-")}
    check(compose, COMPOSE, "compose.yaml")
    services = compose["services"]
    assert len({port.rpartition(":")[0] for service in services.values() for port in service["ports"]}) == len(services)
    assert compose["name"] == "coracle"
    entry_point, arguments, variables, health, data = image()
    secret_volume, words = re.search(rf"docker run -v (\S+):{data} .*/coracle (.*)", text.template).groups()
    assert compose["volumes"][secret_volume] == {"external": True, "name": secret_volume}
    subprocess.run([BINARY, *words.split()], cwd=tmp_path, check=True)
    made = tmp_path / words.split()[-1]
    containers = []
    for name, service in services.items():
        (volume, path), (shared, folder, access) = (mount.split(":") for mount in service["volumes"])
        assert volume in compose["volumes"] and path == data and (shared, access) == (secret_volume, "ro")
        secret = {f"{folder}/{made.name}": (made.read_text(), made.stat().st_mode & 0o777)}
        assert service["ports"][0].endswith(f":{hosts.HTTP_PORT}")
        containers.append((name, name, entry_point + arguments, variables | service["environment"], path, secret))
    nodes = run_all(containers)
    close_cluster("compose.yaml", nodes)
    for node in nodes:
        node.run(health)


def test_kubernetes(run_all):
    """Goal: the objects fit each other, their nodes become a cluster, and all probes are answered."""
    specs = objects("kubernetes.yaml")
    ((name, spec),) = ((name, spec) for (kind, name), spec in specs.items() if kind == "StatefulSet")
    domain, pod, labels = spec["serviceName"], spec["template"]["spec"], spec["template"]["metadata"]["labels"]
    assert specs["Service", domain]["clusterIP"] == "None"
    for other in specs.values():
        selector = other["selector"]
        assert selector.get("matchLabels", selector) == labels
    (container,) = pod["containers"]
    security = pod["securityContext"]
    assert {security["runAsUser"], security["runAsGroup"], security["fsGroup"]} == {USER}

    mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    (claim,), (volume,) = spec["volumeClaimTemplates"], pod["volumes"]
    assert set(mounts) == {claim["metadata"]["name"], volume["name"]}
    secret = {f"{mounts[volume['name']]}/secret": (new_secret(), volume["secret"]["defaultMode"])}
    entry_point, _, variables, _, _ = image()
    # Of a service with an address of its own each pod that starts later has variables.
    variables |= {"CORACLE_CLIENT_SERVICE_HOST": "10.0.0.1", "CORACLE_CLIENT_PORT": "tcp://10.0.0.1:8001"}
    containers = []
    for number in range(spec["replicas"]):
        own = {variable["name"]: f"{name}-{number}" for variable in container["env"]}
        words = [re.sub(r"\$\((\w+)\)", lambda match, own=own: own[match[1]], word) for word in container["args"]]
        pod_name = f"{name}-{number}"
        path = mounts[claim["metadata"]["name"]]
        containers.append((pod_name, f"{pod_name}.{domain}", entry_point + words, variables | own, path, secret))

    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    nodes = run_all(containers)
    close_cluster("kubernetes.yaml", nodes)
    for node in nodes:
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            asked = container[probe]["httpGet"]
            assert ports[asked["port"]] == node.port and node.get(asked["path"]).status == 200, probe
    assert container["lifecycle"]["preStop"]["sleep"]["seconds"] < pod["terminationGracePeriodSeconds"] / 2
    check_backup(nodes)


def check_backup(nodes):
    """The job of kubernetes-backup.yaml, with a token of its own, saves what there is."""
    (token,) = type_commands("kubernetes-backup.yaml", nodes)
    specs = objects("kubernetes-backup.yaml")
    pod = specs["CronJob", "coracle-backup"]["jobTemplate"]["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    (data, claim), (path, secret) = ((m["mountPath"], volumes[m["name"]]) for m in container["volumeMounts"])
    assert ("PersistentVolumeClaim", claim["persistentVolumeClaim"]["claimName"]) in specs
    entry_point, _, variables, _, _ = image()
    variables |= {variable["name"]: variable["value"] for variable in container["env"]}
    files = {"/etc/hosts": nodes[0].files["/etc/hosts"], f"{path}/token": (token, secret["secret"]["defaultMode"])}
    folder = nodes[0].folder.parent / "backup"
    job = Container(folder, nodes[0].place, "backup", "backup", container["args"], variables, data, files)
    job.run(entry_point + job.words)
    (saved,) = (job.folder / "volume").iterdir()
    assert re.fullmatch(r"coracle-\d{8}T\d{6}Z\.ndjson", saved.name)
    assert '"id":"oar"' in saved.read_text() and '{"end":true,"documents":1,' in saved.read_text()
    assert '"anyone"' in saved.read_text() and '"shop"' in saved.read_text()
