# Restores a backup from the `backups` volume of queen-0 into a new `data` volume
# for that pod. Set `image` and the backup's name; docs/kubernetes.md has the steps.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-queen-0
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: queen-restore
spec:
  # An interrupted restore needs a new volume, so a retry could not succeed.
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 632
        runAsGroup: 632
        fsGroup: 632
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: restore
          image: queen
          imagePullPolicy: IfNotPresent
          command: [queend, --restore, /var/lib/queen/backups/BACKUP]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/queen/raft}
            - {name: backups, mountPath: /var/lib/queen/backups}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-queen-0}
        - name: backups
          persistentVolumeClaim: {claimName: backups-queen-0}
