# Adds the archive and its shipping sidecar to the StatefulSet of queen.yaml:
#
#   kubectl create secret generic queen-archive --from-env-file=archive.env
#   kubectl patch statefulset queen --patch-file archive.yaml
#   ./restart-pods
#
# queen-archive.service shows archive.env. The files wait on the volume `backups`,
# which needs room for one more backup and QUEEN_ARCHIVE_MAX_MB.
spec:
  template:
    spec:
      containers:
        - name: queen
          env:
            - {name: QUEEN_ARCHIVE_DIR, value: /var/lib/queen/archive}
          volumeMounts:
            - {name: backups, mountPath: /var/lib/queen/archive, subPath: archive}
        - name: archive
          image: rclone/rclone:1.73
          # It outlives errors, because an exited container makes the broker's pod unready.
          # It has two loops, so that log files do not wait for the upload of a base.
          command:
            - sh
            - -c
            - >-
              trap exit TERM;
              ship_except() { while :; do
              rclone move /var/lib/queen/archive "$ARCHIVE_REMOTE" --immutable --checksum --no-traverse
              --exclude "*.tmp" --exclude-if-present INCOMPLETE.json --exclude "$1/**"; sleep "$2"; done; };
              ship_except log 10 & ship_except base 1
          env:
            - {name: RCLONE_CONFIG, value: /dev/null}
            - name: ARCHIVE_REMOTE
              valueFrom:
                secretKeyRef: {name: queen-archive, key: ARCHIVE_REMOTE}
          envFrom:
            - secretRef: {name: queen-archive}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: backups, mountPath: /var/lib/queen/archive, subPath: archive}
