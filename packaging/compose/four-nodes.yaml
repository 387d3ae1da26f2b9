# A cluster of four servers with two drives each. Any node serves any request, so a load balancer can use all of the ports
# 9000 to 9003. Their web consoles are on 9100 to 9103.
# On real machines each server has its own compose file, and the command lists the machines' host names.
x-node: &node
  image: sherd:1.0.0-rc.3
  command: server http://node{1...4}:9000/data{1...2}
  environment:
    SHERD_ROOT_USER: ${SHERD_ROOT_USER:?the name of the administrator}
    SHERD_ROOT_PASSWORD: ${SHERD_ROOT_PASSWORD:?at least 8 characters}
    SHERD_BROWSER_REDIRECT: "off" # the redirect cannot know the published port
    SHERD_CLUSTER_SECRET_FILE: /cluster/secret
  depends_on:
    secret: { condition: service_completed_successfully }
  healthcheck:
    test: [CMD, docker-healthcheck.sh]
    interval: 10s
    timeout: 5s
    retries: 5
  stop_grace_period: 60s
  restart: unless-stopped
services:
  # Generates the cluster secret, once. On real machines, copy one such file to all of them.
  secret:
    image: sherd:1.0.0-rc.3
    entrypoint: [/bin/bash, -ec]
    command:
      - '[ -s /cluster/secret ] || printf %08x $$SRANDOM $$SRANDOM $$SRANDOM $$SRANDOM $$SRANDOM $$SRANDOM > /cluster/secret'
    volumes: [cluster:/cluster]
  node1:
    <<: *node
    hostname: node1
    ports: ["9000:9000", "9100:9001"]
    volumes: [node1-1:/data1, node1-2:/data2, cluster:/cluster:ro]
  node2:
    <<: *node
    hostname: node2
    ports: ["9001:9000", "9101:9001"]
    volumes: [node2-1:/data1, node2-2:/data2, cluster:/cluster:ro]
  node3:
    <<: *node
    hostname: node3
    ports: ["9002:9000", "9102:9001"]
    volumes: [node3-1:/data1, node3-2:/data2, cluster:/cluster:ro]
  node4:
    <<: *node
    hostname: node4
    ports: ["9003:9000", "9103:9001"]
    volumes: [node4-1:/data1, node4-2:/data2, cluster:/cluster:ro]
volumes: { cluster: , node1-1: , node1-2: , node2-1: , node2-2: , node3-1: , node3-2: , node4-1: , node4-2: }
