# Three nodes on one host, each with a volume of its own, as ports 8001, 8002 and 8003 of that host.
#
# IF YOU HAVE RUN THIS FILE FROM 0.2.0, your documents are in the volumes of the project "containers". To keep using
# them, first add the line COMPOSE_PROJECT_NAME=containers to the file .env in this folder.
#
# The file needs Docker Compose 2 or later, also with Podman. To leave podman-compose, see docs/reference/containers.md.
#
# In the folder of the source. The second command makes the cluster's secret, and is needed only once:
#
#     docker build -t localhost/coracle -f packaging/containers/Containerfile .
#     docker run -v coracle-secret:/var/lib/coracle --rm localhost/coracle secret generate secret
#     cd packaging/containers
#     docker compose up --detach
#
# All users of the host, and all containers on this network, may read and change everything, until requests need a token.
# These commands read the secret in the container:
#
#     docker compose exec a coracle token add shop --may write
#     docker compose exec a coracle token set anyone --may nothing
#
# In a container of its own, coracle takes its token from the file that CORACLE_TOKEN_FILE names, such as a secret of Compose.
#
# Under Docker Swarm, turn the health check off with `healthcheck: {disable: true}` in each service. Swarm resolves a
# service's name only once its container is healthy, and a node is healthy only once it has found the others. Also set
# `deploy: {endpoint_mode: dnsrr}`, so that a name resolves to the container's own address; such a service publishes
# ports only with `mode: host`.

name: coracle

x-node: &node
  image: localhost/coracle
  restart: unless-stopped
  stop_grace_period: 600s # a stop takes seconds, unless the node must first repair damaged files

x-environment: &environment
  CORACLE_PEERS: a:8000,b:8000,c:8000
  CORACLE_HTTP: 0.0.0.0:8001
  CORACLE_OPEN: "1" # requests need no token; remove this before you publish a port beyond 127.0.0.1
  CORACLE_SECRET_FILE: /etc/coracle/secret
  CORACLE_FOLLOWER_WRITES: forward # a redirect would name an address that only the containers know
  CORACLE_REPLACES_LOST_CLUSTER: "${CORACLE_REPLACES_LOST_CLUSTER:-0}" # set it in .env before you restore another cluster

services:
  a:
    <<: *node
    environment: {<<: *environment, CORACLE_NAME: a, CORACLE_ELECTION: "a:8000", CORACLE_ADVERTISE: "a:8001"}
    ports: ["127.0.0.1:8001:8001"]
    volumes: ["data-a:/var/lib/coracle", "coracle-secret:/etc/coracle:ro"]
  b:
    <<: *node
    environment: {<<: *environment, CORACLE_NAME: b, CORACLE_ELECTION: "b:8000", CORACLE_ADVERTISE: "b:8001"}
    ports: ["127.0.0.1:8002:8001"]
    volumes: ["data-b:/var/lib/coracle", "coracle-secret:/etc/coracle:ro"]
  c:
    <<: *node
    environment: {<<: *environment, CORACLE_NAME: c, CORACLE_ELECTION: "c:8000", CORACLE_ADVERTISE: "c:8001"}
    ports: ["127.0.0.1:8003:8001"]
    volumes: ["data-c:/var/lib/coracle", "coracle-secret:/etc/coracle:ro"]

volumes: # Compose would take a name of one letter for a Windows drive
  data-a:
  data-b:
  data-c:
  # The secret is in a volume, because Compose's own secrets do not work everywhere. One from a file belongs to you, so
  # nodes refuse it. One from a variable fails with podman-compose and with Compose 2.34.
  coracle-secret:
    external: true
    name: coracle-secret # podman-compose 1.0.3 would put the project's name in front
