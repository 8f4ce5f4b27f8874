# A backup each night of the cluster in kubernetes.yaml; the last seven are kept. It includes the cluster's tokens,
# so that a restored cluster admits your programs. For that, the job's own token needs the right to manage:
#
#     kubectl exec coracle-0 -- coracle token add backup --may manage > token
#     kubectl create secret generic coracle-backup --from-file=token && rm token
#     kubectl apply -f packaging/containers/kubernetes-backup.yaml

apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: coracle-backup
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: coracle-backup
spec:
  schedule: "0 4 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          securityContext:
            runAsNonRoot: true
            runAsUser: 800
            runAsGroup: 800
            fsGroup: 800
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: localhost/coracle
              imagePullPolicy: IfNotPresent
              args: [coracle, backup, --tokens, --keep, "7", /var/lib/backup]
              env:
                - {name: CORACLE_NODE, value: "coracle-client:8001"}
                - {name: CORACLE_TOKEN_FILE, value: /etc/coracle-token/token}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backup, mountPath: /var/lib/backup}
                - {name: token, mountPath: /etc/coracle-token, readOnly: true}
          volumes:
            - name: backup
              persistentVolumeClaim: {claimName: coracle-backup}
            - name: token
              secret: {secretName: coracle-backup, defaultMode: 0440}
