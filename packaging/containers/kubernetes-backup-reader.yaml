# A pod that shows the files of kubernetes-backup.yaml for an hour. It has another image, since Coracle's can neither list
# nor copy files. docs/reference/containers.md has the commands.

apiVersion: v1
kind: Pod
metadata:
  name: coracle-backup-reader
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 800
    runAsGroup: 800
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: reader
      image: busybox
      args: [sleep, "3600"]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: backup, mountPath: /var/lib/backup, readOnly: true}
  volumes:
    - name: backup
      persistentVolumeClaim: {claimName: coracle-backup}
