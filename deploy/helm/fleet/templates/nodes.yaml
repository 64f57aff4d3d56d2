{{- $name := .Release.Name }}
{{- $domain := printf "%s-nodes.%s.svc" $name .Release.Namespace }}
{{- /* `helm upgrade --reuse-values` omits the values that an earlier chart did not have. */}}
{{- $user := default 7000 .Values.user }}
{{- /* A value that is no number, such as a variable, may be the largest one. */}}
{{- $graceMs := dig "stop" "grace-ms" 300000 (default dict .Values.config) }}
{{- $graceMs = ternary 3600000 (int64 $graceMs) (kindIs "string" $graceMs) }}
{{- $seeds := list }}
{{- range until (min 5 .Values.nodes | int) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:7000" $name . $domain) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.nodes }}
  # A node is ready only with a majority, so all nodes must start together. Updates still replace one at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "fleet.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "fleet.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ toYaml .Values.config | sha256sum }}
    spec:
      {{- if .Values.createToken }}
      serviceAccountName: {{ $name }}-token
      {{- end }}
      automountServiceAccountToken: false
      # Kubernetes would otherwise set variables such as FLEET_PORT.
      enableServiceLinks: false
      # The pod's first process then ends the processes that jobs leave behind.
      shareProcessNamespace: true
      # A minute more than stop.grace-ms, so that running steps finish.
      terminationGracePeriodSeconds: {{ add (div $graceMs 1000) 60 }}
      securityContext:
        runAsNonRoot: true
        {{- if ne (toString $user) "assigned" }}
        runAsUser: {{ toJson $user }}
        runAsGroup: {{ toJson $user }}
        fsGroup: {{ toJson $user }}
        {{- end }}
        # Otherwise each start would make the keys readable for the group.
        fsGroupChangePolicy: OnRootMismatch
        {{- with .Values.seccompProfile }}
        seccompProfile: {{- toYaml . | nindent 10 }}
        {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "fleet.labels" . | nindent 14 }}
      containers:
        - name: fleetd
          image: {{ printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag | toString) | quote }}
          {{- if .Values.createToken }}
          command:
            - sh
            - -c
            - >-
              (sh /run/fleet-api/share-token /api/v1/namespaces/{{ .Release.Namespace }}/secrets/{{ $name }}-token {{ .Values.nodes }} &);
              exec fleet-node
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          env:
            - name: FLEET_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: FLEET_ADVERTISE, value: "$(FLEET_NAME).{{ $domain }}:7000"}
            - {name: FLEET_FOUNDER, value: "{{ $name }}-0"}
            - {name: FLEET_SEEDS, value: {{ join "," $seeds | quote }}}
            - {name: FLEET_TOKEN_FILE, value: /run/fleet/token}
            # fleetd must own its directory, and root owns the volume.
            - {name: FLEET_DATA_DIR, value: /var/lib/fleet/data}
            - {name: FLEET_CREDENTIAL, value: /var/lib/fleet/data/admin.json}
            {{- range $variable, $value := .Values.env }}
            - {name: {{ quote $variable }}, value: {{ quote $value }}}
            {{- end }}
          envFrom: {{- toYaml .Values.envFrom | nindent 12 }}
          ports:
            - {name: grpc, containerPort: 7000}
            - {name: gossip, containerPort: 7000, protocol: UDP}
            - {name: http, containerPort: 8000}
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/fleet}
            - {name: config, mountPath: /etc/fleet, readOnly: true}
            - {name: token, mountPath: /run/fleet, readOnly: true}
            {{- if .Values.createToken }}
            - {name: api, mountPath: /run/fleet-api, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: token
          secret: {secretName: {{ $name }}-token, optional: true}
        {{- if .Values.createToken }}
        - name: api
          projected:
            sources:
              - configMap: {name: {{ $name }}-token}
              - configMap: {name: kube-root-ca.crt}
              - serviceAccountToken: {path: bearer}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "fleet.labels" . | nindent 6 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  fleetd.yaml: {{ toYaml .Values.config | quote }}
