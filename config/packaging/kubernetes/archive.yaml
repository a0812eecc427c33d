# Adds the archive and its shipping sidecar to the StatefulSet of queen.yaml:
#
#   kubectl create secret generic queen-archive --from-env-file=archive.env
#   kubectl patch statefulset queen --patch-file archive.yaml
#   ./restart-pods
#
# It needs Kubernetes 1.29 or later.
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
        # Removes the container that the patch of 0.10.0 added.
        - {name: archive, $patch: delete}
      initContainers:
        - name: archive
          # This makes it a sidecar, which gets SIGTERM only after the broker has exited.
          restartPolicy: Always
          image: rclone/rclone:1.73
          # It outlives errors, because an exited container makes the broker's pod unready.
          # It has two loops, so that log files do not wait for the upload of a base.
          # After SIGTERM, each loop ends with a successful upload of all that is left.
          # A third loop tells the node if the bucket lacks the last shipped base. Status 3 of
          # rclone means that the directory does not exist; other errors prove nothing.
          command:
            - sh
            - -c
            - >-
              move_except() {
              rclone move /var/lib/queen/archive "$ARCHIVE_REMOTE" --immutable --checksum --no-traverse
              --exclude "*.tmp" --exclude-if-present INCOMPLETE.json --exclude "$1/**"; };
              ship_except() { stopping=; trap stopping=1 TERM;
              until move_except "$1"; [ "$stopping" ]; do sleep "$2" & wait $!; done;
              until move_except "$1"; do sleep 1; done; };
              check_base() { base=$$(sed -n "s/^base //p" "$1"); report=${1%.tmp}.$base.missing.tmp;
              [ "$base" ] && [ ! -e "$report" ] || return;
              case $ARCHIVE_REMOTE in *[:/]) bucket=$ARCHIVE_REMOTE;; *) bucket=$ARCHIVE_REMOTE/;; esac;
              files=$$(rclone lsf "$bucket${1%/*}/base/$base/") || [ $? = 3 ] || return;
              case $files in *MANIFEST.json*) ;; *) touch "$report";; esac; };
              while :; do cd /var/lib/queen/archive && for marker in */node*[0-9].tmp;
              do [ -f "$marker" ] && check_base "$marker"; done; sleep 60; done & checks=$!;
              ship_except log 10 & bases=$!; ship_except base 1; kill $checks $bases; wait $bases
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
