// The containers of a pod: what they declare, and what the kubelet reports about them.

/** By the name of the resource, such as `{ cpu: '100m' }`. */
export type Quantities = Record<string, string>

export interface ResourceRequirements {
  requests?: Quantities
  limits?: Quantities
}

/** The action of a probe, or of a lifecycle hook. */
export interface Handler {
  httpGet?: { host?: string; port: number | string; path?: string; scheme?: string }
  tcpSocket?: { host?: string; port: number | string }
}

export interface Probe extends Handler {
  initialDelaySeconds?: number
  periodSeconds?: number
  successThreshold?: number
  failureThreshold?: number
}

/** Of a container or of a pod. Each has only some of these fields. */
export interface SecurityContext {
  privileged?: boolean
  procMount?: string
  capabilities?: { add?: string[] }
  sysctls?: { name: string }[]
  seccompProfile?: { type: string }
  appArmorProfile?: { type: string }
  seLinuxOptions?: { type?: string; user?: string; role?: string }
  windowsOptions?: { hostProcess?: boolean }
}

/** Names a ConfigMap or a Secret. A variable selects one `key`, and a volume may select `items`. */
export interface ConfigReference {
  name?: string
  optional?: boolean
  key?: string
  items?: { key: string }[]
}

export interface EnvVar {
  name: string
  value?: string
  valueFrom?: { configMapKeyRef?: ConfigReference; secretKeyRef?: ConfigReference }
}

export interface VolumeMount {
  name: string
  mountPath: string
  subPath?: string
  readOnly?: boolean
}

export interface ContainerPort {
  name?: string
  containerPort: number
  hostPort?: number
  hostIP?: string
  protocol?: string
}

export interface Container {
  /** Required in the API, but absent from the pods that quorate reduces for a prediction. */
  name?: string
  image?: string
  imagePullPolicy?: string
  command?: string[]
  args?: string[]
  env?: EnvVar[]
  envFrom?: { configMapRef?: ConfigReference; secretRef?: ConfigReference }[]
  startupProbe?: Probe
  readinessProbe?: Probe
  livenessProbe?: Probe
  lifecycle?: { postStart?: Handler; preStop?: Handler } | undefined
  restartPolicy?: string
  resources?: ResourceRequirements
  securityContext?: SecurityContext
  volumeMounts?: VolumeMount[]
  volumeDevices?: { name: string }[]
  ports?: ContainerPort[]
}

export interface ContainerState {
  running?: { startedAt?: string }
  waiting?: { reason?: string; message?: string }
  terminated?: { reason?: string; exitCode: number; finishedAt?: string }
}

export interface ContainerStatus {
  name: string
  image: string
  imageID: string
  containerID?: string
  ready: boolean
  restartCount: number
  state?: ContainerState
  lastState?: ContainerState
}
