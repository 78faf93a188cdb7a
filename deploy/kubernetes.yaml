# Three members, from the image of deploy/Dockerfile. docs/operating/deployment.md has the steps.
apiVersion: v1
kind: Service
metadata:
  name: aspen
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # members must find each other to become ready, also during a restore
  selector: {app: aspen}
  ports:
    - {name: mesh, port: 7000, protocol: UDP}
    - {name: metrics, port: 9464}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: aspen
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: aspen}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: aspen
spec:
  serviceName: aspen
  replicas: 3
  podManagementPolicy: Parallel  # after a full stop, no member is ready until a majority runs
  minReadySeconds: 10
  selector:
    matchLabels: {app: aspen}
  template:
    metadata:
      labels: {app: aspen}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9464"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: aspen}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway  # DoNotSchedule is stricter, but refuses nodes without a zone
          labelSelector:
            matchLabels: {app: aspen}
      containers:
        - name: aspen
          image: aspen:0.5.0
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            # The failure domain is the pod's zone. If the pod has no such label, it is the Kubernetes node.
            - {name: ASPEN_CAPABILITIES, value: "zone=$(ZONE)"}
            - {name: ASPEN_TAGS, value: "zone=$(NODE)"}
            - {name: ASPEN_DEFAULTS, value: "0.4"}
            - {name: ASPEN_SECRET_FILE, value: "/etc/aspen/secret"}
            # These two stay as they are when `replicas` grows.
            - {name: ASPEN_EXPECT, value: "3"}
            - {name: ASPEN_PEER, value: "aspen-0.aspen:7000,aspen-1.aspen:7000,aspen-2.aspen:7000"}
            # By this name a pod that has lost its volume finds the member that it replaces.
            - {name: ASPEN_ADVERTISE, value: "$(POD).aspen.$(NAMESPACE).svc:7000"}
            - {name: ASPEN_METRICS_LISTEN, value: "0.0.0.0:9464"}
            - {name: ASPEN_LOG_FORMAT, value: "json"}
          ports:
            - {name: mesh, containerPort: 7000, protocol: UDP}
            - {name: metrics, containerPort: 9464}
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:  # holds a rolling update or a drain until this member's replicas have caught up
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: {cpu: 500m, memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/aspen}
            - {name: secret, mountPath: /etc/aspen, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: aspen, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
