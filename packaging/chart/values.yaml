# The values match MinIO's community chart 5.4.0, so that `helm upgrade RELEASE … -f old-values.yaml` keeps
# the same volumes, services and secrets. The defaults also match, unless a comment says otherwise.

image:
  repository: sherd
  tag: ""               # the version of the chart when empty
  pullPolicy: IfNotPresent
imagePullSecrets: []

nameOverride: ""        # "minio" when empty, so that objects keep their names
fullnameOverride: ""
clusterDomain: cluster.local
additionalLabels: {}
additionalAnnotations: {}

# --- Pods and drives. One pod with one volume: `--set mode=standalone`.
mode: distributed
replicas: 16            # pods in a pool
pools: 1                # all that were ever added; see docs/operate/pools.md
pendingPools: 0         # not in MinIO's chart: the last so many pools are in the arguments, but have no pods yet
removedPools: 0         # not in MinIO's chart: the first so many pools are drained, and have neither pods nor arguments
drivesPerNode: 1
# Not in MinIO's chart. To resize the store, change mode, replicas or drivesPerNode, and give their old values here, with
# a `state`: pending (added pods do not exist yet), running (the default) or done. See docs/deploy/kubernetes.md.
resizeFrom: {}
persistence:
  enabled: true
  size: 500Gi           # of each drive
  storageClass: ""
  accessMode: ReadWriteOnce
  annotations: {}
  subPath: ""
  existingClaim: ""     # this and the next: for one pod
  volumeName: ""
mountPath: /export
bucketRoot: ""          # mountPath when empty

# --- Root credentials. Both are generated when empty, and stored in the release's secret.
rootUser: ""
rootPassword: ""
existingSecret: ""      # has the keys rootUser and rootPassword
# Not in MinIO's chart. The secret with which pods authenticate each other, under the key clusterSecret. Generated when empty.
# Set it if the chart is rendered without access to the cluster (`helm template`, Argo CD).
existingClusterSecret: ""

# --- Settings of the server.
environment: {}         # names with SECRET, PASSWORD or TOKEN are kept in a secret
extraSecret: ~          # has the key config.env, with lines KEY=value
extraArgs: []
minioAPIPort: "9000"
minioConsolePort: "9001"
oidc:
  enabled: false

# --- TLS.
tls:
  enabled: false
  certSecret: ""        # if the secret has the key ca.crt, the pods trust that CA
  publicCrt: public.crt
  privateKey: private.key
  certManager:          # not in MinIO's chart: cert-manager issues the certificate
    enabled: false
    issuerRef: { kind: ClusterIssuer, name: "" }
    dnsNames: []        # besides those of the services
certsPath: /etc/minio/certs/
trustedCertsSecret: ""

# --- Networking.
service:
  type: ClusterIP
  port: "9000"
  nodePort: 32000
  clusterIP: ~
  externalIPs: []
  externalTrafficPolicy: Cluster
  loadBalancerIP: ~
  loadBalancerSourceRanges: []
  annotations: {}
ingress:
  enabled: false
  ingressClassName: ~
  labels: {}
  annotations: {}
  path: /
  hosts: []
  tls: []
consoleService:
  type: ClusterIP
  port: "9001"
  nodePort: 32001
  clusterIP: ~
  externalIPs: []
  externalTrafficPolicy: Cluster
  loadBalancerIP: ~
  loadBalancerSourceRanges: []
  annotations: {}
consoleIngress:
  enabled: false
  ingressClassName: ~
  labels: {}
  annotations: {}
  path: /
  hosts: []
  tls: []
networkPolicy:
  enabled: false
  flavor: kubernetes    # the only one
  allowExternal: true
  egress:
    enabled: false
    ports: []
    to: []

# --- What a job creates after each installation and upgrade, with the `mc` of sherd's image. `mcImage` has no effect.
buckets: []             # name, policy, versioning, objectlocking. `purge` has no effect: it emptied the bucket at every upgrade
policies: []
users: []               # unlike MinIO's chart, no `console` administrator with a well-known password is created
svcaccts: []
customCommands: []
postJob:                # runs with securityContext and containerSecurityContext
  image: ""             # not in MinIO's chart: REPOSITORY:TAG with another `mc`, if customCommands need it
  host: ""              # not in MinIO's chart: a name in the server's certificate; the name of the service when empty
  insecure: false       # true: the certificate is not verified, as in MinIO's chart
  podAnnotations: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# --- Pod settings. The defaults meet the Pod Security Standard `restricted`.
resources:
  requests:
    memory: 1Gi         # 16Gi in MinIO's chart
securityContext:
  enabled: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault } # not in MinIO's chart
containerSecurityContext: # MinIO's chart leaves the root file system writable and all capabilities
  runAsNonRoot: true    # left out if the user is root, or is not set
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
serviceAccount:
  create: true
  name: minio-sa
# A StatefulSet does a rolling update. A single pod is always stopped before the next one starts.
statefulSetUpdate:
  updateStrategy: RollingUpdate
podDisruptionBudget:    # off in MinIO's chart; only with several pods
  enabled: true
  maxUnavailable: 1
startupSeconds: 600     # not in MinIO's chart: the startup timeout
terminationGracePeriodSeconds: 90 # not in MinIO's chart
ignoreChartChecksums: false
priorityClassName: ""
runtimeClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}            # unless it has a podAntiAffinity, the pods prefer different machines. Not so in MinIO's chart
topologySpreadConstraints: []
podAnnotations: {}
podLabels: {}
extraVolumes: []
extraVolumeMounts: []
extraContainers: []

# --- Monitoring by the Prometheus operator.
metrics:
  serviceMonitor:
    enabled: false
    includeNode: false
    public: false       # true in MinIO's chart. False needs the secret RELEASE-minio-prometheus with the key token
    namespace: ~
    interval: ~
    scrapeTimeout: ~
    additionalLabels: {}
    annotations: {}
    relabelConfigs: {}
    relabelConfigsCluster: {}

etcd:
  endpoints: []         # not supported: sherd has no federation
