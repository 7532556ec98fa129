# Several machines simulate the viewers of a match together. The first pod logs the combined report (manifests/README.md).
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
  # A mistake in the options, or a stream that does not play, ends the whole Job at once.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {operator: In, values: [2]}
        onPodConditions: [] # required before Kubernetes 1.29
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
          command:
            - /bin/sh
            - -fc
            - |
              if [ "$DURATION" ]; then set -- "$@" "--duration=$DURATION"; else set -- "$@" "--speed=$SPEED"; fi
              for city in $CITIES; do set -- "$@" "--city=$city"; done
              exec edge loadtest "$@" ${CA_FILE:+"--ca-file=$CA_FILE"} $OPTIONS
            - drive
          args:
            - $(ENTRY)$(ROUTE)$(WATCHED)
            - --curve=$(SCENARIO)
            - --viewers=$(VIEWERS)
            - --max-rate=$(MAX_RATE)
            - --seed=$(SEED)
            - --workers=1
            - --of=$(MACHINES)
            - --meet=drive-0.drive:7790
            - --no-page
            - --print-report
            - --out=/out
          terminationMessagePolicy: FallbackToLogsOnError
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
