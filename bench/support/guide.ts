import { readFileSync } from 'node:fs'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadClusterFile } from '../../src/config/load.js'
import type { Fleet } from '../../src/machine/fleet.js'
import { balancers, type Cluster, controlPlanes, type TimingName } from '../../src/model/cluster.js'
import { packageFile } from '../../src/package.js'
import { apiServerPort } from '../../src/render/endpoint.js'
import { measure } from './command.js'
import { quorate } from './drills.js'
import type { Scratch } from './scratch.js'

/**
 * Longer leases and slower node detection than in any profile: the defaults of Kubernetes, which
 * the guides do not change.
 */
const guideFlags = `  controlPlane:
    extraArgs:
      apiServer:
        default-not-ready-toleration-seconds: '300'
        default-unreachable-toleration-seconds: '300'
        shutdown-delay-duration: 0s
        etcd-readycheck-timeout: 2s
      controllerManager: { node-monitor-grace-period: 50s, leader-elect-lease-duration: 15s, leader-elect-renew-deadline: 10s, leader-elect-retry-period: 2s }
      scheduler: { leader-elect-lease-duration: 15s, leader-elect-renew-deadline: 10s, leader-elect-retry-period: 2s }
`

/** The longest node grace period with which Services exclude a lost worker within 8 s. */
const eagerFlags = `  controlPlane:
    extraArgs:
      controllerManager: { node-monitor-grace-period: 7s }
`

const readTemplate = (name: string): string =>
  readFileSync(packageFile(`bench/guide/${name}`), 'utf8')

const runOn = (file: string, machine: string, script: string): Promise<unknown> =>
  measure(['ssh', '--file', file, machine, '--', 'sh', '-c', script])

const renderWriteCommand = (path: string, content: string): string =>
  `echo ${Buffer.from(content).toString('base64')} | base64 -d > ${path}\n`

/**
 * Changes a running cluster to the configuration of common guides: their haproxy.cfg and
 * keepalived.conf, both services with Debian's units, and none of quorate's additional services.
 * `quorate up` would revert it.
 */
const applyGuideConfiguration = async (file: string): Promise<void> => {
  const { cluster } = await loadClusterFile(file)
  if (!cluster) throw new Error(`${file} does not load`)

  const { address, port } = cluster.endpoint
  const servers = controlPlanes(cluster).map(
    (machine) => `  server ${machine.name} ${machine.address}:${apiServerPort} check\n`,
  )
  const haproxy = readTemplate('haproxy.cfg')
    .replace('ENDPOINT', `${address}:${port}`)
    .replace('SERVERS', servers.join(''))
  const pair = balancers(cluster)

  for (const [i, { name, address: ownAddress }] of pair.entries()) {
    const placeholders = {
      NAME: name,
      STATE: i === 0 ? 'MASTER' : 'BACKUP',
      PRIORITY: String(101 - i),
      OWN: ownAddress,
      PEER: pair[1 - i]?.address ?? '',
      ADDRESS: address,
    }

    const keepalived = Object.entries(placeholders).reduce(
      (text, [placeholder, value]) => text.replace(placeholder, value),
      readTemplate('keepalived.conf'),
    )

    await runOn(
      file,
      name,
      `systemctl stop keepalived haproxy quorate-api.socket quorate-reach-watch.service
# Only quorate's check of the proxy renews this time. If it stayed, quorate would report that keepalived hangs.
rm -f /run/keepalived-check
rm -rf /etc/systemd/system/haproxy.service.d /etc/systemd/system/keepalived.service.d
systemctl daemon-reload
${renderWriteCommand('/etc/haproxy/haproxy.cfg', haproxy)}${renderWriteCommand('/etc/keepalived/keepalived.conf', keepalived)}systemctl start haproxy keepalived`,
    )
  }

  for (const { name } of controlPlanes(cluster)) {
    await runOn(file, name, 'systemctl disable --now quorate-api-gate.service')
  }
}

/**
 * After a fault, the guides' first balancer takes the address back, and haproxy gives a server that
 * has returned its share only within a minute. The next fault would miss the holder, or hit an
 * idle server. A new haproxy uses all servers alike.
 */
export const settleGuide = async (cluster: Cluster, fleet: Fleet): Promise<void> => {
  const [first, ...others] = balancers(cluster).map(({ name }) => fleet.machine(name))
  if (!first) throw new Error('the cluster has no balancer')

  await Promise.all(
    [first, ...others].map((machine) =>
      machine.sh('systemctl reset-failed haproxy; systemctl restart haproxy'),
    ),
  )

  const holdsVirtualIp = `ip -o address | grep -qF ' ${cluster.endpoint.address}/'`
  await first.sh(`until ${holdsVirtualIp}; do sleep 0.1; done`, { timeoutMs: 30_000 })
  for (const machine of others) {
    await machine.sh(`while ${holdsVirtualIp}; do sleep 0.1; done`, { timeoutMs: 30_000 })
  }
}

/**
 * A timing profile; `guide`: the defaults of kubeadm behind the balancers of common guides;
 * `eager`: `fast` with a grace period of 7 s.
 */
export type Settings = TimingName | 'guide' | 'eager'

/** `standard` has the default timings of etcd, which kubeadm does not change. */
const variants = {
  guide: { timing: 'standard', flags: guideFlags },
  eager: { timing: 'fast', flags: eagerFlags },
} as const

/** Runs `work` with the default cluster in these settings. The guides have no fast failover. */
export const withSettings = <T>(
  { withCluster }: Scratch,
  settings: Settings,
  work: (file: string) => Promise<T>,
  { hasFastFailover = settings !== 'guide' } = {},
): Promise<T> => {
  const { timing, flags } =
    settings === 'guide' || settings === 'eager'
      ? variants[settings]
      : { timing: settings, flags: '' }

  const text = renderInitialClusterFile({
    name: `bench-${settings}`,
    controlPlanes: 3,
    workers: 2,
    balancers: 2,
    zones: 3,
    timing,
  }).replace('fastFailover: true', `fastFailover: ${hasFastFailover}`)

  return withCluster(text.replace('spec:\n', `spec:\n${flags}`), async (file) => {
    console.error(`${settings}: building the cluster`)
    await quorate(['up', file])
    if (settings === 'guide') await applyGuideConfiguration(file)
    return await work(file)
  })
}
