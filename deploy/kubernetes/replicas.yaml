# Replicas of the group in voters.yaml, for programs beside them. They are no members, so the Deployment can scale up and
# down all day, and nobody dials its pods. See docs/replicas.md.
apiVersion: apps/v1
kind: Deployment
metadata: {name: logmesh-replicas}
spec:
  replicas: 2
  selector: {matchLabels: {app: logmesh-replicas}}
  template:
    metadata: {labels: {app: logmesh-replicas}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: logmesh
          image: logmesh
          args: [run]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          env:
            - {name: LOGMESH_GROUP_KEY, value: /etc/logmesh/group.key}
            - {name: LOGMESH_ROLE, value: replica}
            - {name: LOGMESH_EPHEMERAL, value: "true"} # a restricted group keeps no record of the pod
            - name: LOGMESH_JOIN
              value: /dns4/logmesh-0.logmesh/tcp/4001,/dns4/logmesh-1.logmesh/tcp/4001,/dns4/logmesh-2.logmesh/tcp/4001
          readinessProbe: {exec: {command: [/logmesh, status, --ready]}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {exec: {command: [/logmesh, status, --format, "{{.Phase}}"]}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 30}
          resources: {requests: {memory: 256Mi}, limits: {memory: 512Mi}}
          volumeMounts: [{name: data, mountPath: /data}, {name: key, mountPath: /etc/logmesh}]
      volumes: [{name: data, emptyDir: {}}, {name: key, secret: {secretName: logmesh, defaultMode: 0440}}]
