# Several machines simulate the viewers of a match together. The first pod logs the combined report:
#   kubectl -n edge logs --tail=-1 -l batch.kubernetes.io/job-name=drive,batch.kubernetes.io/job-completion-index=0 |
#     python -m loadtest merge - --out build/drive/cluster
# See manifests/README.md.
apiVersion: v1
kind: Service
metadata:
  name: drive
  labels:
    app.kubernetes.io/name: edge-loadtest
    app.kubernetes.io/component: drive
spec:
  # Headless, so that the others can reach the first pod as drive-0.drive, even before it is ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    batch.kubernetes.io/job-name: drive
  ports:
    - name: tcp-meet
      port: 7790
---
apiVersion: batch/v1
kind: Job
metadata:
  name: drive
  labels: &labels
    app.kubernetes.io/name: edge-loadtest
    app.kubernetes.io/component: drive
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  # If a machine fails, the others continue without a replacement, and the report lists it as missing.
  backoffLimitPerIndex: 0
  activeDeadlineSeconds: 21600
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: *labels
    spec:
      restartPolicy: Never
      subdomain: drive
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      containers:
        - name: drive
          image: localhost/edge-loadtest:0.6.0
          imagePullPolicy: IfNotPresent
          command: [edge, loadtest]
          args:
            - $(ENTRY)$(ROUTE)$(WATCHED)
            - --curve=$(SCENARIO)
            - --viewers=$(VIEWERS)
            - --speed=$(SPEED)
            - --max-rate=$(MAX_RATE)
            - --seed=$(SEED)
            - --workers=1
            - --of=$(MACHINES)
            - --meet=drive-0.drive:7790
            - --no-page
            - --print-report
            - --out=/out
          envFrom:
            - configMapRef:
                name: drive
          ports:
            - name: tcp-meet
              containerPort: 7790
          resources:
            requests:
              cpu: 500m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: out
              mountPath: /out
            - name: tmp
              mountPath: /tmp
            - name: files
              mountPath: /files
              readOnly: true
      volumes:
        # Your curve, tokens, key and certificates, if you have some.
        - name: files
          secret:
            secretName: drive-files
            optional: true
        - name: out
          emptyDir:
            sizeLimit: 64Mi
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
