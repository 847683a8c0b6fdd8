# Three brokers and three controllers in separate containers.
#
#   docker build -f cluster/Dockerfile -t sluice .
#   docker compose -f cluster/compose.split-roles.yaml up
#
# From the host the cluster is at 127.0.0.1:7092, from containers in the network `sluice` at broker-1:7092:
#   export SLUICE_USER=admin SLUICE_PASSWORD=$(docker compose -f cluster/compose.split-roles.yaml exec broker-1 cat /credentials/admin-password)
#   docker run --rm --network sluice -e SLUICE_USER -e SLUICE_PASSWORD sluice --bootstrap broker-1:7092 topic list
# The first node to start generates that password in the volume `credentials`.
# Each node keeps its data in a volume and formats it only at its first start. `docker compose … down --volumes` removes all data.

x-environment: &environment # anonymous-clients turns authentication off.
  SLUICE_SECURITY_EXCEPTIONS: ${SLUICE_SECURITY_EXCEPTIONS:-}
  SLUICE_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: controller-4:7093,controller-5:7093,controller-6:7093

x-node: &node
  image: sluice
  command:
    - start
    - --config=cluster/container/node.properties
    - --format-if-new
    - --admin-password-file=/credentials/admin-password
    - --cluster-id=iRnGMiTiOlntoBEgJirj0Q
    # id@host:port:directory. Generate your own IDs: docker run --rm sluice random-uuid
    - --initial-controllers=4@controller-4:7093:kV0sEPYkzjvjOJXYgjYQtg,5@controller-5:7093:hv-Cg6Fi2AE1ynf3cDbCwA,6@controller-6:7093:P3JSHLMc9keX9tZs3fL5XQ
  networks: [sluice]
  restart: unless-stopped
  stop_grace_period: 30s

services:
  broker-1:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 1
      SLUICE_PROCESS_ROLES: broker
      SLUICE_LISTENERS: CLIENT://0.0.0.0:7092,HOST://0.0.0.0:17092
      SLUICE_ADVERTISED_LISTENERS: CLIENT://broker-1:7092,HOST://127.0.0.1:7092
    ports: ['127.0.0.1:7092:17092']
    volumes: ['broker-1:/data', 'credentials:/credentials']

  broker-2:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 2
      SLUICE_PROCESS_ROLES: broker
      SLUICE_LISTENERS: CLIENT://0.0.0.0:7092,HOST://0.0.0.0:17092
      SLUICE_ADVERTISED_LISTENERS: CLIENT://broker-2:7092,HOST://127.0.0.1:7192
    ports: ['127.0.0.1:7192:17092']
    volumes: ['broker-2:/data', 'credentials:/credentials']

  broker-3:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 3
      SLUICE_PROCESS_ROLES: broker
      SLUICE_LISTENERS: CLIENT://0.0.0.0:7092,HOST://0.0.0.0:17092
      SLUICE_ADVERTISED_LISTENERS: CLIENT://broker-3:7092,HOST://127.0.0.1:7292
    ports: ['127.0.0.1:7292:17092']
    volumes: ['broker-3:/data', 'credentials:/credentials']

  controller-4:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 4
      SLUICE_PROCESS_ROLES: controller
      SLUICE_LISTENERS: CONTROLLER://0.0.0.0:7093
      SLUICE_ADVERTISED_LISTENERS: CONTROLLER://controller-4:7093
    volumes: ['controller-4:/data', 'credentials:/credentials']

  controller-5:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 5
      SLUICE_PROCESS_ROLES: controller
      SLUICE_LISTENERS: CONTROLLER://0.0.0.0:7093
      SLUICE_ADVERTISED_LISTENERS: CONTROLLER://controller-5:7093
    volumes: ['controller-5:/data', 'credentials:/credentials']

  controller-6:
    <<: *node
    environment:
      <<: *environment
      SLUICE_NODE_ID: 6
      SLUICE_PROCESS_ROLES: controller
      SLUICE_LISTENERS: CONTROLLER://0.0.0.0:7093
      SLUICE_ADVERTISED_LISTENERS: CONTROLLER://controller-6:7093
    volumes: ['controller-6:/data', 'credentials:/credentials']

networks:
  sluice:
    name: sluice

volumes:
  credentials:
  broker-1:
  broker-2:
  broker-3:
  controller-4:
  controller-5:
  controller-6:
