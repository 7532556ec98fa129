# Generated from helm/edge with manifests/plain-values.yaml by `make chart ARGS=--write`. Do not edit.
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "edge-origin"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "origin"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "origin"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: "origin"
        app.kubernetes.io/instance: "edge"
        app.kubernetes.io/name: "edge"
        app.kubernetes.io/part-of: "edge"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: origin
          image: "localhost/edge:0.6.0"
          imagePullPolicy: IfNotPresent
          args: ["origin", "--bind", "0.0.0.0:7790"]
          ports:
            - name: http-origin
              containerPort: 7790
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /live/main.m3u8
              port: http-origin
            periodSeconds: 2
          livenessProbe:
            tcpSocket:
              port: http-origin
            periodSeconds: 10
          resources:
            limits:
              ephemeral-storage: 64Mi
              memory: 256Mi
            requests:
              cpu: 50m
              ephemeral-storage: 16Mi
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
---
apiVersion: v1
kind: Service
metadata:
  name: "edge-origin"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "origin"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/component: "origin"
  ports:
    - name: http-origin
      port: 7790
      targetPort: http-origin
      protocol: TCP
      appProtocol: http
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "edge-origin"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "origin"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "origin"
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "edge"
              app.kubernetes.io/instance: "edge"
              app.kubernetes.io/component: "node"
      ports:
        - port: 7790
          protocol: TCP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "edge-viewers"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "viewers"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "viewers"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: "viewers"
        app.kubernetes.io/instance: "edge"
        app.kubernetes.io/name: "edge"
        app.kubernetes.io/part-of: "edge"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: viewers
          image: "localhost/edge:0.6.0"
          imagePullPolicy: IfNotPresent
          # They start at the client Service and follow its redirects, as players do.
          args:
            - demo-viewers
            - --viewers=50
            - --node=any=http://edge:80
          resources:
            limits:
              ephemeral-storage: 64Mi
              memory: 512Mi
            requests:
              cpu: 50m
              ephemeral-storage: 16Mi
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "edge-viewers"
  namespace: "edge"
  labels:
    app.kubernetes.io/component: "viewers"
    app.kubernetes.io/instance: "edge"
    app.kubernetes.io/name: "edge"
    app.kubernetes.io/part-of: "edge"
    app.kubernetes.io/version: "0.6.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "edge"
      app.kubernetes.io/instance: "edge"
      app.kubernetes.io/component: "viewers"
  policyTypes: ["Ingress"] # none is allowed
