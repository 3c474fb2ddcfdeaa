import type { Container, Handler } from '../../../client/kubernetes-container.js'
import type { PodTemplateSpec } from '../../../client/kubernetes-pod-spec.js'

const allowedCapabilities =
  /^(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|MKNOD|NET_BIND_SERVICE|SET(FCAP|GID|PCAP|UID)|SYS_CHROOT)$/

const allowedSeLinuxTypes = /^(container_(init_|kvm_|engine_)?t)?$/

/** The sysctls that all supported Kubernetes versions allow. */
const allowedSysctls = [
  'kernel.shm_rmid_forced',
  ...[
    'ip_local_port_range',
    'ip_local_reserved_ports',
    'ip_unprivileged_port_start',
    'ping_group_range',
  ].map((name) => `net.ipv4.${name}`),
  ...[
    'syncookies',
    'keepalive_time',
    'keepalive_intvl',
    'keepalive_probes',
    'fin_timeout',
    'rmem',
    'wmem',
  ].map((name) => `net.ipv4.tcp_${name}`),
]

const listHandlers = ({
  livenessProbe,
  readinessProbe,
  startupProbe,
  lifecycle,
}: Container): Handler[] =>
  [livenessProbe, readinessProbe, startupProbe, lifecycle?.postStart, lifecycle?.preStop].flatMap(
    (handler) => handler ?? [],
  )

/**
 * Lists the reasons why the baseline level would reject a new pod. The API server can only evaluate
 * existing pods, and only before it enforces the level, so it would miss a CronJob or a Deployment
 * without replicas. A test compares this function with the API server.
 */
export const findBaselineViolations = ({ metadata, spec = {} }: PodTemplateSpec): string[] => {
  const containers = [...(spec.initContainers ?? []), ...(spec.containers ?? [])]
  const contexts = [spec, ...containers].flatMap(({ securityContext }) => securityContext ?? [])
  const hasAppArmorAnnotation = Object.entries(metadata?.annotations ?? {}).some(
    ([name, value]) =>
      name.startsWith('container.apparmor.security.beta.kubernetes.io/') &&
      !/^(runtime\/default|localhost\/.*)?$/.test(value),
  )

  const violations = {
    'host namespaces': spec.hostNetwork || spec.hostPID || spec.hostIPC,
    'hostPath volumes': spec.volumes?.some(({ hostPath }) => hostPath),
    hostPort: containers.some(({ ports }) => ports?.some(({ hostPort }) => hostPort)),
    'probe or lifecycle host': containers
      .flatMap(listHandlers)
      .some(({ httpGet, tcpSocket }) => httpGet?.host || tcpSocket?.host),
    privileged: contexts.some(({ privileged }) => privileged),
    'non-default capabilities': contexts.some((context) =>
      context.capabilities?.add?.some((name) => !allowedCapabilities.test(name)),
    ),
    procMount: contexts.some(({ procMount = 'Default' }) => procMount !== 'Default'),
    'forbidden sysctls': spec.securityContext?.sysctls?.some(
      ({ name }) => !allowedSysctls.includes(name),
    ),
    seccompProfile: contexts.some(({ seccompProfile }) => seccompProfile?.type === 'Unconfined'),
    'forbidden AppArmor profile':
      hasAppArmorAnnotation ||
      contexts.some(({ appArmorProfile }) => appArmorProfile?.type === 'Unconfined'),
    seLinuxOptions: contexts.some(
      ({ seLinuxOptions: { type = '', user, role } = {} }) =>
        user || role || !allowedSeLinuxTypes.test(type),
    ),
    hostProcess: contexts.some(({ windowsOptions }) => windowsOptions?.hostProcess),
  }

  return Object.entries(violations)
    .filter(([, applies]) => applies)
    .map(([reason]) => reason)
}
