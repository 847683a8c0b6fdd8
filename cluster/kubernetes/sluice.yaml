# Three nodes, each both broker and controller, on three hosts.
#
#   kubectl apply -f cluster/kubernetes/sluice.yaml
#   kubectl run shell --rm -it --restart=Never --image=sluice -- --bootstrap sluice:7092 topic list
#
# Before the first start, set your image, your storage class, and your own IDs in the ConfigMap (sluice random-uuid). Node IDs are the
# pod ordinals, 0 to 2 (Kubernetes 1.28 or later labels pods with them). Never delete the volume of a controller:
# see docs/operations/docker-kubernetes.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: sluice
data:
  cluster-id: iRnGMiTiOlntoBEgJirj0Q
  controllers: 0@sluice-0.sluice:7093:kV0sEPYkzjvjOJXYgjYQtg,1@sluice-1.sluice:7093:hv-Cg6Fi2AE1ynf3cDbCwA,2@sluice-2.sluice:7093:P3JSHLMc9keX9tZs3fL5XQ
---
apiVersion: v1
kind: Service
metadata:
  name: sluice
spec:
  clusterIP: None
  # Nodes must resolve each other's DNS names to become ready.
  publishNotReadyAddresses: true
  selector:
    app: sluice
  ports:
    - name: clients
      port: 7092
    - name: quorum
      port: 7093
    - name: http
      port: 7080
---
# Evict one node at a time: the other two keep every partition writable.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sluice
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: sluice
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sluice
spec:
  serviceName: sluice
  replicas: 3
  # The first node is ready only once a second node is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: sluice
  template:
    metadata:
      labels:
        app: sluice
      annotations:
        prometheus.io/scrape: 'true'
        prometheus.io/port: '7080'
    spec:
      # SIGTERM moves leadership away first.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: sluice
      containers:
        - name: sluice
          image: sluice
          args:
            - start
            - --config=cluster/container/node.properties
            - --format-if-new
            - --cluster-id=$(CLUSTER_ID)
            - --initial-controllers=$(CONTROLLERS)
          env:
            - name: CLUSTER_ID
              valueFrom:
                configMapKeyRef:
                  name: sluice
                  key: cluster-id
            - name: CONTROLLERS
              valueFrom:
                configMapKeyRef:
                  name: sluice
                  key: controllers
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SLUICE_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            # Includes the namespace, so that clients in other namespaces can resolve the nodes.
            - name: SLUICE_ADVERTISED_LISTENERS
              value: CLIENT://$(POD).sluice.$(NAMESPACE):7092,CONTROLLER://$(POD).sluice:7093
            # Broker processes per pod: half of its cores. Raise `resources` by the same factor. Additional ones listen on 7192, 7292, … of
            # the pod's own address, which the headless Service resolves regardless of the ports it lists. A NetworkPolicy or service mesh must allow them.
            - name: SLUICE_BROKER_PROCESSES
              value: '1'
            - name: SLUICE_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS
              value: sluice-0.sluice:7093,sluice-1.sluice:7093,sluice-2.sluice:7093
          ports:
            - name: clients
              containerPort: 7092
            - name: quorum
              containerPort: 7093
            - name: http
              containerPort: 7080
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            initialDelaySeconds: 30
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests:
              cpu: '1'
              memory: 2Gi
            limits:
              memory: 4Gi
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
