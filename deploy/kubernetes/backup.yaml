# Takes a nightly backup to a separate volume (see docs/operations/backup-and-recovery.md).
# First create the Secret with the credentials of an operator (see README.md in this folder).
#     kubectl apply -n metad -f backup.yaml
# Generated from the chart in deploy/helm/metad by tools/packages/manifests.mjs. Do not edit.
---
# Source: metad/templates/backup.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: metad-backup
  labels: { app.kubernetes.io/name: metad-backup, app.kubernetes.io/instance: "metad" }
  # Keep the backups when the release is uninstalled, or no longer has this claim.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 50Gi }
---
# Source: metad/templates/backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: metad-backup
  labels: { app.kubernetes.io/name: metad-backup, app.kubernetes.io/instance: "metad" }
spec:
  schedule: '15 2 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 58080
      template:
        metadata:
          labels: {"app.kubernetes.io/instance":"metad","app.kubernetes.io/name":"metad-backup"}
        spec:
          # A fixed host name lets a run take over the lock file of a run that was killed.
          hostname: metad-backup
          # Kubernetes keeps the pod and the log of a failed run only if it does not restart the container.
          restartPolicy: Never
          activeDeadlineSeconds: 14400
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            # Without this, Kubernetes makes the data files accessible to the group again at every start.
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: metad:0.12.0
              imagePullPolicy: IfNotPresent
              command: [sh, -c, 'metactl backup create && metactl backup verify']
              env:
                - { name: METAD_BACKUP, value: "/backup/prod" }
                - { name: NATS_URL, value: "tls://nats-0.nats:4222,tls://nats-1.nats:4222,tls://nats-2.nats:4222" }
                - { name: NATS_CREDS, value: /etc/metad/operator.creds }
                - { name: NATS_TLS_CA, value: /etc/metad-tls/ca.crt }
              resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"100m","memory":"256Mi"}}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backup, mountPath: /backup }
                - { name: secrets, mountPath: /etc/metad, readOnly: true }
                - { name: tls, mountPath: /etc/metad-tls, readOnly: true }
          volumes:
            - name: backup
              persistentVolumeClaim: { claimName: "metad-backup" }
            - name: secrets
              secret: { secretName: "metad-operator" }
            - name: tls
              secret: { secretName: "metad-tls", items: [{ key: ca.crt, path: ca.crt }] }

