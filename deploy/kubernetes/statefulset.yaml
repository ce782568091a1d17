# The members. Common operations:
#
# Once the cluster runs, replace --initial-cluster below with --join=http://balsa:2379, and apply that: pods are
# restarted one by one. From then on new members can join, and so can replacements for lost ones.
#
# For more members, after that: kubectl scale statefulset balsa --replicas=5
#
# For fewer members, first remove those with the highest numbers from the cluster, one by one. Then delete their
# volumes. Otherwise their pods will be rejected if you scale up again:
#
#   kubectl exec balsa-0 -- balsa members remove balsa-4
#   kubectl exec balsa-0 -- balsa members remove balsa-3
#   kubectl scale statefulset balsa --replicas=3
#   kubectl delete pvc data-balsa-4 data-balsa-3
#
# If a volume is lost, its pod exits with code 21. With --join it comes back by itself, with a new volume, after:
#
#   kubectl exec balsa-0 -- balsa members replace balsa-1 http://balsa-1.balsa-peers:2380
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: balsa
  labels: {app.kubernetes.io/name: balsa}
spec:
  replicas: 3
  serviceName: balsa-peers
  # A member is ready only with a quorum. If pods were started one after another, the first would wait forever.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: balsa}
  template:
    metadata:
      labels: {app.kubernetes.io/name: balsa}
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: balsa-tmp}
    spec:
      # A rollout deletes a pod even if another one is down. Its member then keeps running while the quorum depends on
      # it, for up to BALSA_SHUTDOWN_QUORUM_WAIT. This must be a minute longer.
      terminationGracePeriodSeconds: 604860
      # With service links, the Service "balsa" would put BALSA_PORT and the like into the environment. The server would
      # take them for settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # Two members on one node are lost together, and with them the quorum. "preferred" instead of "required"
          # lets a cluster with fewer than three nodes run them all the same.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: balsa}
      containers:
        - name: balsa
          image: balsa
          imagePullPolicy: IfNotPresent
          command: [/usr/local/bin/balsa]
          workingDir: /var/lib/balsa # that of the release image is read-only here
          args:
            - server
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/balsa
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD_NAME).balsa-peers.$(POD_NAMESPACE).svc:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD_NAME).balsa-peers:2380
            - --initial-cluster=balsa-0=http://balsa-0.balsa-peers:2380,balsa-1=http://balsa-1.balsa-peers:2380,balsa-2=http://balsa-2.balsa-peers:2380
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: BALSA_SHUTDOWN_QUORUM_WAIT, value: 604800s}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
          # A member has an hour to respond for the first time: replaying a large WAL takes a while.
          startupProbe:
            httpGet: {path: /livez, port: client}
            periodSeconds: 5
            failureThreshold: 720
            terminationGracePeriodSeconds: 30
          # Never use /readyz or /health here: members that wait for each other would be killed, and none would lead.
          livenessProbe:
            httpGet: {path: /livez, port: client}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # or a hung member would get the pod's grace period
          readinessProbe:
            httpGet: {path: /readyz, port: client}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            # The data is on disk. This memory is for caches, and for requests and responses in flight.
            # The member reads the limit from its cgroup, sizes its caches by it, and rejects requests that do not fit.
            # Without a limit it would assume all of the node's memory. Raise both values together.
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/balsa}
            - {name: balsa-tmp, mountPath: /tmp}
      volumes:
        # For commands such as "balsa undo" and "balsa backup verify".
        - {name: balsa-tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
