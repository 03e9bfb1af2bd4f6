# Three voters with a volume each. The first pod founds the group when all three run:
#
#   logmesh key new group.key && kubectl create secret generic logmesh --from-file group.key
#   kubectl apply -f voters.yaml
#
# Without volumes (an emptyDir in place of volumeClaimTemplates), the group still outlives every rolling update, but not
# the end of two pods at once.
apiVersion: v1
kind: Service
metadata: {name: logmesh}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # otherwise a stopped group never starts again: its nodes look for each other first
  selector: {app: logmesh}
  ports: [{name: p2p, port: 4001}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: logmesh}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: logmesh}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: logmesh}
spec:
  serviceName: logmesh
  replicas: 3
  podManagementPolicy: Parallel # one pod alone has no quorum, and would never be ready
  selector: {matchLabels: {app: logmesh}}
  template:
    metadata: {labels: {app: logmesh}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: logmesh
          image: logmesh
          args: [run]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: LOGMESH_GROUP_KEY, value: /etc/logmesh/group.key}
            - {name: LOGMESH_LISTEN, value: /ip4/0.0.0.0/tcp/4001}
            - {name: LOGMESH_ANNOUNCE, value: /dns4/$(POD).logmesh}
            - {name: LOGMESH_FOUND, value: "true"}
            - name: LOGMESH_JOIN
              value: /dns4/logmesh-0.logmesh/tcp/4001,/dns4/logmesh-1.logmesh/tcp/4001,/dns4/logmesh-2.logmesh/tcp/4001
          ports: [{containerPort: 4001}]
          readinessProbe: {exec: {command: [/logmesh, status, --ready]}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {exec: {command: [/logmesh, status, --format, "{{.Phase}}"]}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 30}
          resources: {requests: {memory: 256Mi}, limits: {memory: 512Mi}}
          volumeMounts: [{name: data, mountPath: /data}, {name: key, mountPath: /etc/logmesh}]
      volumes: [{name: key, secret: {secretName: logmesh, defaultMode: 0440}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
