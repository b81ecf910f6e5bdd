# Restores a backup into the volume of pod kafka-0 of kubernetes.yaml. docs/reference/disaster-recovery.md has the steps.
# Set the image, the location and the volume size. The secret "backup" holds the AWS_ variables.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-kafka-0
  labels:
    app.kubernetes.io/name: trunkline-broker
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 50Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: kafka-restore
spec:
  template:
    spec:
      # A container that fails is repeated alone, so a finished restore does not run again.
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: restore
          image: &image trunkline-broker:0.12.0
          command: [trunkline, backup, restore, 's3://BUCKET/PREFIX', --data-dir, /var/lib/kafka/data]
          envFrom:
            - secretRef:
                name: backup
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts: &mounts
            - name: data
              mountPath: /var/lib/kafka/data
      containers:
        - name: grow
          image: *image
          args: [grow, /var/lib/kafka/data]
          securityContext: *restricted
          volumeMounts: *mounts
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-kafka-0
