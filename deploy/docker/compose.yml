# Three members on one host, for development. From the repository root:
#
#   docker build -t balsa -f deploy/docker/Dockerfile .
#   docker compose -f deploy/docker/compose.yml up -d --wait
#   docker compose -f deploy/docker/compose.yml exec n1 balsa status
#
# Clients on this host use 127.0.0.1:2379, 127.0.0.1:2479 and 127.0.0.1:2579. Other containers of this network use
# n1:2379, n2:2379 and n3:2379. "down" keeps the data, "down --volumes" deletes it.

name: balsa

x-member: &member
  image: balsa
  pull_policy: never # the image is built here; never pull another one with this name
  read_only: true
  tmpfs: ["/tmp:mode=1777"] # for commands such as "balsa undo" and "balsa backup verify"
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Docker cannot tell exit codes apart. So it also restarts a member that was removed (20) or has lost its volume (21),
  # eventually once a minute. That member keeps exiting until an operator follows its log's advice. "on-failure" would
  # restart it as well, and would leave all members down after a reboot of the host.
  restart: unless-stopped
  # This read needs a quorum. If it fails, nothing is restarted: a member that waits for the others is alive.
  healthcheck:
    test: [CMD, balsa, get, --command-timeout=4s, health]
    interval: 5s
    timeout: 8s
    start_period: 60s

# Once the cluster runs, the first line can replace the second. Then a member that has lost its volume comes
# back by itself, after "balsa members replace n2 http://n2:2380" in another member's container.
x-cluster: &cluster
  # BALSA_JOIN: http://n1:2379,http://n2:2379,http://n3:2379
  BALSA_INITIAL_CLUSTER: n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380

# The ports are published only on localhost, because any client that reaches them can read and write all keys.
services:
  n1:
    <<: *member
    environment:
      <<: *cluster
      BALSA_NAME: n1
      BALSA_ADVERTISE_CLIENT_URLS: http://n1:2379
      BALSA_INITIAL_ADVERTISE_PEER_URLS: http://n1:2380
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["n1:/var/lib/balsa"]
  n2:
    <<: *member
    environment:
      <<: *cluster
      BALSA_NAME: n2
      BALSA_ADVERTISE_CLIENT_URLS: http://n2:2379
      BALSA_INITIAL_ADVERTISE_PEER_URLS: http://n2:2380
    ports: ["127.0.0.1:2479:2379"]
    volumes: ["n2:/var/lib/balsa"]
  n3:
    <<: *member
    environment:
      <<: *cluster
      BALSA_NAME: n3
      BALSA_ADVERTISE_CLIENT_URLS: http://n3:2379
      BALSA_INITIAL_ADVERTISE_PEER_URLS: http://n3:2380
    ports: ["127.0.0.1:2579:2379"]
    volumes: ["n3:/var/lib/balsa"]

volumes:
  n1:
  n2:
  n3:
