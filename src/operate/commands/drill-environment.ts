import { readFile } from 'node:fs/promises'
import { cpus, release, totalmem } from 'node:os'
import { suspendedMs } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import { checkCluster, checkWhenCalm } from '../../check/run-checks.js'
import { waitForChecks } from '../../check/wait.js'
import type { DrillEnvironment } from '../../drill/environment.js'
import { openFault } from '../../drill/faults/inject/open-fault.js'
import type { HostsNow } from '../../drill/faults/on-hosts.js'
import type { DrillScope } from '../../drill/faults/scope.js'
import { faultTable, type Kernels } from '../../drill/faults/table.js'
import { undoOpenFaults } from '../../drill/faults/undo-open.js'
import { apiServerSource, memberSource } from '../../drill/final-state.js'
import { predictFault } from '../../drill/predict.js'
import { waitForRemoval } from '../../drill/probes/namespace.js'
import { watchFromOutside } from '../../drill/probes/samplers/from-outside.js'
import { dnsNodes } from '../../drill/probes/samplers/roles.js'
import { namespaceOf, newRun } from '../../drill/probes/start-clients.js'
import { startMeasurement } from '../../drill/probes/start-measurement.js'
import type { ComputerFacts } from '../../drill/report/drill-report.js'
import { compareStores } from '../../etcd/hashes.js'
import { guestScript } from '../../machine/guest-script.js'
import type { CheckResult } from '../../model/check.js'
import { balancers, type Cluster, hasVirtualIp } from '../../model/cluster.js'
import { withLogins } from '../../model/condition.js'
import type { Session } from '../access/session.js'
import { observing } from '../change/claims-work.js'
import { measuredCluster } from '../change/measured-cluster.js'
import type { Provider } from '../provider/provider.js'
import { trackDnsPlacement } from './drill-dns.js'

/** A long interval, because checks take CPU time that the cluster needs to recover. */
const checksEveryMs = 1000

const removalMs = 60_000

const computerFacts = async (lab: boolean): Promise<ComputerFacts> => {
  const system = await readFile('/etc/os-release', 'utf8').catch(fallBackTo(''))
  return {
    lab,
    cpus: cpus().length,
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    memoryBytes: totalmem(),
    kernel: release(),
    os: /^PRETTY_NAME="?([^"\n]*)/m.exec(system)?.[1] ?? 'unknown',
    node: process.version,
  }
}

/**
 * The kernels of the machines, and the tools of faults that they lack. Without the machines that do
 * not respond.
 */
const inspect = async ({
  cluster,
  fleet,
  lab,
}: DrillScope): Promise<{ kernels: Kernels } & Pick<HostsNow, 'lacking'>> => {
  if (lab) return { kernels: { 'this computer': release() } }

  const script = guestScript('faults/lacking-tools.sh', {
    tools: [...new Set(faultTable.flatMap(({ tools = [] }) => tools))].join(' '),
  })
  const asked = withLogins(cluster).machines.map(async ({ name }) => {
    const [kernel = '', ...tools] = (await fleet.machine(name).sh(script)).stdout.trim().split('\n')
    return { name, kernel, tools }
  })
  const seen = (await Promise.allSettled(asked)).flatMap((one) =>
    one.status === 'fulfilled' ? [one.value] : [],
  )

  return {
    kernels: Object.fromEntries(seen.map(({ name, kernel }) => [name, kernel])),
    lacking: Object.fromEntries(seen.map(({ name, tools }) => [name, tools])),
  }
}

const registryOf = (cluster: Cluster): string => cluster.etcd.external?.prefix ?? '/registry'

/**
 * The environment of a drill for a running cluster. Throws cluster-not-built if this computer has
 * no keys for it.
 */
export const drillEnvironment = async (
  session: Session,
  provider: Provider,
  scope: DrillScope,
  probes?: readonly string[],
): Promise<DrillEnvironment> => {
  const { cluster, fleet, lab } = scope
  const looking = await observing(session)
  const measured = await measuredCluster({ ...session, cluster, fleet }, provider, probes)
  const { connections } = measured
  const run = newRun()
  const namespace = namespaceOf(run)
  const { kernels, ...tools } = await inspect(scope)
  const dns = await trackDnsPlacement(session.ctx, () => dnsNodes(connections.anyServer))

  return {
    cluster,
    timing: session.ctx.timing,
    computer: await computerFacts(lab !== undefined),
    kernels,
    ...(lab
      ? {}
      : {
          hostsNow: async () => ({
            ...tools,
            dns: await dnsNodes(connections.anyServer).catch(fallBackTo([])),
          }),
        }),
    suspendedMs,
    mayHold: hasVirtualIp(cluster) ? balancers(cluster).map((balancer) => balancer.name) : [],
    predict: (spec) => predictFault(spec, cluster, { dnsOnControlPlane: dns.isOnControlPlane }),
    restoreDns: dns.restore,
    check: (only) => (only ? checkCluster({ ...looking, only }) : checkWhenCalm(looking)),
    waitForChecks: (deadlineMs, signal, excused) => {
      const accepts = ({ id, verdict }: CheckResult): boolean =>
        verdict === 'True' || excused?.has(id) === true
      return waitForChecks({ ...looking, signal }, { deadlineMs, everyMs: checksEveryMs, accepts })
    },
    open: (spec, victims, options) => openFault(spec, victims, { ...scope, ...options }),
    ...(lab
      ? {
          watchFromOutside: (machine: string) =>
            watchFromOutside(lab, machine, cluster.endpoint.address),
        }
      : {}),
    measure: async (sink, signal) => {
      const measurement = await startMeasurement(measured, run, sink, signal)

      const stop = async (): Promise<void> => {
        await measurement.stop()
        if (lab || (await waitForRemoval(measured, namespace, removalMs, signal))) return
        sink.problem(`Kubernetes has not finished deleting the namespace ${namespace}`)
      }

      return { ...measurement, stop }
    },
    finalSources: (prefix) => [
      ...[...connections.apiServers].map(([machine, client]) =>
        apiServerSource(machine, client, namespace, prefix),
      ),
      ...connections.etcd.map(({ machine, client }) =>
        memberSource(machine, client, registryOf(cluster), namespace, prefix),
      ),
    ],
    hashes: async (signal) => {
      const hashes = await compareStores(connections.etcd, {
        withinMs: 10_000,
        deadlineMs: 5000,
        signal,
      })

      const alone = connections.etcd.length === 1 ? { isOnlyMember: true as const } : {}
      return hashes.map(({ machine, revision, hash }) => ({
        member: machine,
        revision,
        hash,
        ...alone,
      }))
    },
    undoOpenFaults: async () =>
      (await undoOpenFaults(scope)).map(({ machine, what, ok }) => ({
        what: `${machine}: ${what}`,
        ok,
      })),
  }
}
