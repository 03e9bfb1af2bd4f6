# Any number of nodes that read the data of the group in voters.yaml, for programs beside them. They never vote, so the
# Deployment can scale up and down all day.
apiVersion: apps/v1
kind: Deployment
metadata: {name: logmesh-observers}
spec:
  replicas: 2
  selector: {matchLabels: {app: logmesh-observers}}
  template:
    metadata: {labels: {app: logmesh-observers}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: logmesh
          image: logmesh
          args: [run]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          env:
            - {name: LOGMESH_GROUP_KEY, value: /etc/logmesh/group.key}
            - {name: LOGMESH_LISTEN, value: /ip4/0.0.0.0/tcp/4001}
            - {name: LOGMESH_ROLE, value: observer}
            - {name: LOGMESH_EPHEMERAL, value: "true"} # a pod that ends without a word is removed after ten minutes
            - name: LOGMESH_JOIN
              value: /dns4/logmesh-0.logmesh/tcp/4001,/dns4/logmesh-1.logmesh/tcp/4001,/dns4/logmesh-2.logmesh/tcp/4001
          lifecycle: {preStop: {exec: {command: [/logmesh, leave]}}} # the others leave at once
          readinessProbe: {exec: {command: [/logmesh, status, --ready]}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {exec: {command: [/logmesh, status, --format, "{{.Phase}}"]}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 30}
          resources: {requests: {memory: 256Mi}, limits: {memory: 512Mi}}
          volumeMounts: [{name: data, mountPath: /data}, {name: key, mountPath: /etc/logmesh}]
      volumes: [{name: data, emptyDir: {}}, {name: key, secret: {secretName: logmesh, defaultMode: 0440}}]
