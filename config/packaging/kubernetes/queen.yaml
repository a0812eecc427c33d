# A cluster of three nodes with tokens and nightly backups. It needs the Secret
# `queen`; docs/kubernetes.md has the commands.
apiVersion: v1
kind: Service
metadata:
  name: queen-peers
spec:
  clusterIP: None
  # Nodes must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: queen}
  ports:
    - {name: raft, port: 6700, targetPort: raft}
---
apiVersion: v1
kind: Service
metadata:
  name: queen
spec:
  selector: {app.kubernetes.io/name: queen}
  ports:
    - {name: http, port: 6632, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: queen
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: queen}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: queen
spec:
  serviceName: queen-peers
  replicas: 3
  # No node is ready without the others, so they must start together.
  podManagementPolicy: Parallel
  # Under Parallel, a RollingUpdate deletes a pod even while another is unready,
  # which takes the quorum. The script restart-pods rolls changes out instead.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app.kubernetes.io/name: queen}
  template:
    metadata:
      labels: {app.kubernetes.io/name: queen}
    spec:
      # Service links would add QUEEN_PORT and other variables that are no settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 632
        runAsGroup: 632
        fsGroup: 632
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: queen}
      containers:
        - name: queen
          image: queen
          imagePullPolicy: IfNotPresent
          command: [queend]
          ports:
            - {name: http, containerPort: 6632}
            - {name: raft, containerPort: 6700}
          env:
            - {name: QUEEN_BIND_ADDR, value: 0.0.0.0}
            - {name: QUEEN_RAFT_NODE_ID_FROM_HOSTNAME, value: "true"}
            - {name: QUEEN_RAFT_LISTEN, value: "0.0.0.0:6700"}
            - name: QUEEN_RAFT_PEERS
              value: "\
                1=queen-0.queen-peers:6700/queen-0.queen-peers:6632,\
                2=queen-1.queen-peers:6700/queen-1.queen-peers:6632,\
                3=queen-2.queen-peers:6700/queen-2.queen-peers:6632"
            - {name: QUEEN_RAFT_TOKEN_FILE, value: /run/secrets/queen/raft-token}
            - name: QUEEN_RAFT_TOKEN_ACCEPTED_FILE
              value: /run/secrets/queen/raft-token-accepted
            - {name: QUEEN_ENCRYPTION_KEY_FILE, value: /run/secrets/queen/encryption-key}
            - name: QUEEN_ENCRYPTION_KEY_ACCEPTED_FILE
              value: /run/secrets/queen/encryption-key-accepted
            - {name: JWT_SECRET_FILE, value: /run/secrets/queen/jwt-secret}
            - name: JWT_SECRET_ACCEPTED_FILE
              value: /run/secrets/queen/jwt-secret-accepted
            - {name: QUEEN_BACKUP_DIR, value: /var/lib/queen/backups}
            - {name: QUEEN_LOG_JSON, value: "true"}
          # A boot verifies every store file before the port opens; allow an hour.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 2
            failureThreshold: 3
          lifecycle:
            # Keeps serving until the Service has stopped routing to this pod.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {cpu: "2", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/queen/raft}
            - {name: backups, mountPath: /var/lib/queen/backups}
            - {name: secrets, mountPath: /run/secrets/queen, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: queen, defaultMode: 288} # 0440
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
    - metadata: {name: backups}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Seven backups and one in progress, each as large as the data volume.
          requests: {storage: 160Gi}
