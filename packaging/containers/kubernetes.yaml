# Three nodes on three hosts of a Kubernetes cluster, each with a volume of its own. The secret comes first, and is made
# once; the image is that of the Containerfile: push it to a registry of yours, and name it below.
# This file needs Kubernetes 1.30 or later.
#
#     kubectl create secret generic coracle --from-literal=secret="$(docker run --rm localhost/coracle secret generate)"
#     kubectl apply -f packaging/containers/kubernetes.yaml
#
# Clients use http://coracle-client:8001, or a certain node: http://coracle-0.coracle:8001. Their requests need a token;
# probes need none. This command reads the secret in the pod, and prints a token:
#
#     kubectl exec coracle-0 -- coracle token add shop --may write
#
# kubernetes-backup.yaml shows how another pod gets its token. docs/reference/containers.md says how to upgrade, scale
# and repair.

apiVersion: v1
kind: Service
metadata:
  name: coracle
  labels: {app: coracle}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they have to find each other before one of them can be ready
  selector: {app: coracle}
  ports:
    - {name: election, port: 8000, protocol: UDP}
    - {name: http, port: 8001, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: coracle-client
  labels: {app: coracle}
spec:
  selector: {app: coracle}
  ports:
    - {name: http, port: 8001, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coracle
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: coracle}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coracle
spec:
  serviceName: coracle
  replicas: 3 # more need their names in CORACLE_PEERS, and `coracle resize`
  podManagementPolicy: Parallel # one alone is no majority, and would never be ready
  # A rolling update of parallel pods stops one while another is down, whatever the budget above says. That costs the
  # majority, so you replace the pods yourself. The null removes the default from a StatefulSet that exists already.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app: coracle}
  template:
    metadata:
      labels: {app: coracle}
    spec:
      # A stop takes preStop and a second or two, unless the node must first repair damaged files.
      terminationGracePeriodSeconds: 600
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: coracle}
      securityContext:
        runAsNonRoot: true
        runAsUser: 800
        runAsGroup: 800
        fsGroup: 800
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: coracle
          image: localhost/coracle
          imagePullPolicy: IfNotPresent
          args:
            - coracle
            - serve
            - --name=$(POD)
            - --election=$(POD).coracle:8000
            - --http=0.0.0.0:8001
            # The full name is in the pod's /etc/hosts. For a shorter one, DNS may still have the previous pod's address.
            # Replace cluster.local if your cluster has another domain.
            - --advertise=$(POD).coracle.$(NAMESPACE).svc.cluster.local:8001
            - --secret-file=/etc/coracle/secret
            - --data-dir=/var/lib/coracle/main
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: CORACLE_PEERS
              value: coracle-0.coracle:8000,coracle-1.coracle:8000,coracle-2.coracle:8000
            - {name: CORACLE_REPLACES_LOST_CLUSTER, value: "0"} # "1" for a new cluster that gets a lost one's backup
          ports:
            - {name: election, containerPort: 8000, protocol: UDP}
            - {name: http, containerPort: 8001, protocol: TCP}
          # A pod that ends gets new connections until all hosts have heard of it; a node that ends refuses them.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          # Only this probe waits for indexes. If readiness did, a new index would make all pods unready at once.
          startupProbe:
            httpGet: {path: "/readyz?indexes=true", port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 43200 # a day: a restart does not help a node that waits for a majority or for its data
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 2
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/coracle}
            - {name: secret, mountPath: /etc/coracle, readOnly: true} # where the commands look for it, too
            - {name: tmp, mountPath: /tmp} # for the temporary files of exports, imports and restores
      volumes:
        - name: secret
          secret: {secretName: coracle, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
