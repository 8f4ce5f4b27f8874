# Three nodes on one host, each with a volume of its own, as ports 8001, 8002 and 8003 of that host:
#
#     docker build -t localhost/coracle -f packaging/containers/Containerfile .
#     (umask 077; echo "CORACLE_SECRET=$(docker run --rm localhost/coracle coracle secret generate)" > packaging/containers/.env)
#     docker compose -f packaging/containers/compose.yaml up --detach
#     curl http://127.0.0.1:8001/v1/cluster
#
# Redirects to the leader name addresses that only the containers know, so followers send writes on by themselves.
#
# All users of the host, and all containers on this network, may read and change everything, until requests need a token.
# These commands read the secret in the container:
#
#     docker compose -f packaging/containers/compose.yaml exec a coracle token add shop --may write
#     docker compose -f packaging/containers/compose.yaml exec a coracle token set anyone --may nothing
#
# In a container of its own, coracle takes its token from the file that CORACLE_TOKEN_FILE names, such as a secret of Compose.

x-node: &node
  image: localhost/coracle
  restart: unless-stopped
  stop_grace_period: 30s
  secrets: [coracle]

x-environment: &environment
  CORACLE_PEERS: a:8000,b:8000,c:8000
  CORACLE_HTTP: 0.0.0.0:8001
  CORACLE_SECRET_FILE: /run/secrets/coracle
  CORACLE_FOLLOWER_WRITES: forward

services:
  a:
    <<: *node
    environment: {<<: *environment, CORACLE_NAME: a, CORACLE_ELECTION: "a:8000", CORACLE_ADVERTISE: "a:8001"}
    ports: ["127.0.0.1:8001:8001"]
    volumes: ["data-a:/var/lib/coracle"]
  b:
    <<: *node
    environment: {<<: *environment, CORACLE_NAME: b, CORACLE_ELECTION: "b:8000", CORACLE_ADVERTISE: "b:8001"}
    ports: ["127.0.0.1:8002:8001"]
    volumes: ["data-b:/var/lib/coracle"]
  c:
    <<: *node
    environment: {<<: *environment, CORACLE_NAME: c, CORACLE_ELECTION: "c:8000", CORACLE_ADVERTISE: "c:8001"}
    ports: ["127.0.0.1:8003:8001"]
    volumes: ["data-c:/var/lib/coracle"]

volumes: # Compose would take a name of one letter for a Windows drive
  data-a:
  data-b:
  data-c:

secrets:
  coracle:
    environment: CORACLE_SECRET # not a file: it would belong to you, and nodes refuse one that another user can change
