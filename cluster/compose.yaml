# Three nodes, each both broker and controller.
#
#   docker build -f cluster/Dockerfile -t sluice .
#   docker compose -f cluster/compose.yaml up
#
# From the host the cluster is at 127.0.0.1:7092, from containers in the network `sluice` at node-1:7092:
#   export SLUICE_USER=admin SLUICE_PASSWORD=$(docker compose -f cluster/compose.yaml exec node-1 cat /credentials/admin-password)
#   docker run --rm --network sluice -e SLUICE_USER -e SLUICE_PASSWORD sluice --bootstrap node-1:7092 topic list
# The first node to start generates that password in the volume `credentials`.
# Each node keeps its data in a volume and formats it only at its first start. `docker compose … down --volumes` removes all data.

x-environment: &environment # anonymous-clients turns authentication off.
  SLUICE_SECURITY_EXCEPTIONS: ${SLUICE_SECURITY_EXCEPTIONS:-}
  SLUICE_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: node-1:7093,node-2:7093,node-3:7093

x-node: &node
  image: sluice
  command:
    - start
    - --config=cluster/container/node.properties
    - --format-if-new
    - --admin-password-file=/credentials/admin-password
    - --cluster-id=iRnGMiTiOlntoBEgJirj0Q
    # id@host:port:directory. Generate your own IDs: docker run --rm sluice random-uuid
    - --initial-controllers=1@node-1:7093:kV0sEPYkzjvjOJXYgjYQtg,2@node-2:7093:hv-Cg6Fi2AE1ynf3cDbCwA,3@node-3:7093:P3JSHLMc9keX9tZs3fL5XQ
  networks: [sluice]
  restart: unless-stopped
  stop_grace_period: 30s

services:
  node-1:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 1
      SLUICE_LISTENERS: CLIENT://0.0.0.0:7092,HOST://0.0.0.0:17092,CONTROLLER://0.0.0.0:7093
      SLUICE_ADVERTISED_LISTENERS: CLIENT://node-1:7092,HOST://127.0.0.1:7092,CONTROLLER://node-1:7093
    ports: ['127.0.0.1:7092:17092']
    volumes: ['node-1:/data', 'credentials:/credentials']

  node-2:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 2
      SLUICE_LISTENERS: CLIENT://0.0.0.0:7092,HOST://0.0.0.0:17092,CONTROLLER://0.0.0.0:7093
      SLUICE_ADVERTISED_LISTENERS: CLIENT://node-2:7092,HOST://127.0.0.1:7192,CONTROLLER://node-2:7093
    ports: ['127.0.0.1:7192:17092']
    volumes: ['node-2:/data', 'credentials:/credentials']

  node-3:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 3
      SLUICE_LISTENERS: CLIENT://0.0.0.0:7092,HOST://0.0.0.0:17092,CONTROLLER://0.0.0.0:7093
      SLUICE_ADVERTISED_LISTENERS: CLIENT://node-3:7092,HOST://127.0.0.1:7292,CONTROLLER://node-3:7093
    ports: ['127.0.0.1:7292:17092']
    volumes: ['node-3:/data', 'credentials:/credentials']

networks:
  sluice:
    name: sluice

volumes:
  credentials:
  node-1:
  node-2:
  node-3:
