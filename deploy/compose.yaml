# Three servers on one machine, for development and tests. They have no logins, so confirm that any
# client that reaches them may modify all data:
#   export COXSWAIN_ALLOW_ANONYMOUS=true
# Once, create the Raft certificates:
#   docker compose run --rm certificates
# and then:
#   docker compose up --detach --wait
# All ports are plaintext and published on loopback only; see docs/install.md#docker.
name: coxswain

x-server: &server
  image: coxswain
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 20384
  # A server moves its clients and hands leadership over first, for up to 10 seconds.
  stop_grace_period: 30s

x-settings: &settings
  COXSWAIN_ALLOW_ANONYMOUS: "${COXSWAIN_ALLOW_ANONYMOUS:?set it to true to admit clients without a login}"
  COXSWAIN_ZOOKEEPER_ADDR: ":2181"
  COXSWAIN_HTTP_ADDR: ":7184"
  COXSWAIN_RAFT_ADDR: ":7182"
  COXSWAIN_MEMBERS: 1=server-1:7182,2=server-2:7182,3=server-3:7182
  COXSWAIN_RAFT_CA: /tls/raft-ca.pem

services:
  server-1:
    <<: *server
    environment:
      <<: *settings
      COXSWAIN_ID: "1"
      COXSWAIN_ADVERTISE_RAFT_ADDR: server-1:7182
      COXSWAIN_RAFT_CERT: /tls/raft-1.pem
      COXSWAIN_RAFT_KEY: /tls/raft-1.key
    ports: ["127.0.0.1:7181:7181", "127.0.0.1:7183:7183", "127.0.0.1:7184:7184", "127.0.0.1:2181:2181"]
    volumes: ["data-1:/data", "tls:/tls:ro"]

  server-2:
    <<: *server
    environment:
      <<: *settings
      COXSWAIN_ID: "2"
      COXSWAIN_ADVERTISE_RAFT_ADDR: server-2:7182
      COXSWAIN_RAFT_CERT: /tls/raft-2.pem
      COXSWAIN_RAFT_KEY: /tls/raft-2.key
    ports: ["127.0.0.1:7281:7181", "127.0.0.1:7283:7183", "127.0.0.1:7284:7184", "127.0.0.1:2182:2181"]
    volumes: ["data-2:/data", "tls:/tls:ro"]

  server-3:
    <<: *server
    environment:
      <<: *settings
      COXSWAIN_ID: "3"
      COXSWAIN_ADVERTISE_RAFT_ADDR: server-3:7182
      COXSWAIN_RAFT_CERT: /tls/raft-3.pem
      COXSWAIN_RAFT_KEY: /tls/raft-3.key
    ports: ["127.0.0.1:7381:7181", "127.0.0.1:7383:7183", "127.0.0.1:7384:7184", "127.0.0.1:2183:2181"]
    volumes: ["data-3:/data", "tls:/tls:ro"]

  certificates:
    <<: *server
    profiles: [setup]
    restart: "no"
    command: [tls, init, /tls, --server, 1=server-1, --server, 2=server-2, --server, 3=server-3]
    volumes: ["tls:/tls"]

volumes:
  data-1:
  data-2:
  data-3:
  tls:
