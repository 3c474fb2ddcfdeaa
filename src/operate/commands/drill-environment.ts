// Connects the drill runner (src/drill) to a running cluster, by implementing `DrillEnvironment`:
// health checks, fault injection, client measurements and the final consistency checks.

import { release } from 'node:os'
import { suspendedMs } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import { checkAfterRestart, checkCluster } from '../../check/run-checks.js'
import { waitForChecks } from '../../check/wait.js'
import { createClusterQueries } from '../../drill/cluster-queries.js'
import { readComputerFacts } from '../../drill/computer-facts.js'
import type { DrillEnvironment } from '../../drill/environment.js'
import { detectForeignVirtualIp } from '../../drill/faults/foreign-virtual-ip.js'
import type { HostsState } from '../../drill/faults/host-safety.js'
import { openFault } from '../../drill/faults/inject/open-fault.js'
import { findLocalHosts } from '../../drill/faults/local-machines.js'
import type { DrillScope } from '../../drill/faults/scope.js'
import { faultTable, type KernelReleases } from '../../drill/faults/table.js'
import { undoOpenFaults } from '../../drill/faults/undo-open-faults.js'
import { createApiServerSource, createEtcdMemberSource } from '../../drill/final-state.js'
import { createLimits } from '../../drill/outage-limits.js'
import { waitForNamespaceRemoval } from '../../drill/probes/namespace.js'
import { watchFromOutside } from '../../drill/probes/samplers/from-outside.js'
import { listDnsNodes } from '../../drill/probes/samplers/roles.js'
import { generateRunId, getDrillNamespace } from '../../drill/probes/start-clients.js'
import { startMeasurement } from '../../drill/probes/start-measurement.js'
import { withPower } from '../../drill/with-power.js'
import { withWorkloadCheck } from '../../drill/workload-check.js'
import { compareStores } from '../../etcd/hashes.js'
import { guestScript } from '../../machine/guest-script.js'
import type { CheckResult } from '../../model/check.js'
import { balancers, type Cluster, hasAnyVirtualIp } from '../../model/cluster.js'
import { withLogins } from '../../model/condition.js'
import type { Session } from '../access/session.js'
import { getObserveOptions } from '../change/check-steps.js'
import { toMeasuredCluster } from '../change/measured-cluster.js'
import type { Provider } from '../provider/provider.js'
import { trackDnsPlacement } from './drill-dns.js'
import type { DrillRequest } from './drill-request.js'
import { getHostsPower } from './drill-scope.js'

/** A long interval, because checks take CPU time that the cluster needs to recover. */
const checkIntervalMs = 1000

const namespaceRemovalTimeoutMs = 60_000

/**
 * Reads each machine's kernel version, and which fault injection tools it is missing. Skips
 * unreachable machines.
 */
const inspectMachines = async ({
  cluster,
  fleet,
  lab,
}: DrillScope): Promise<{ kernels: KernelReleases } & Pick<HostsState, 'missingTools'>> => {
  if (lab) return { kernels: { 'this computer': release() } }

  const requiredTools = new Set(faultTable.flatMap(({ tools = [] }) => tools))
  const script = guestScript('faults/lacking-tools.sh', { tools: [...requiredTools].join(' ') })

  const queries = withLogins(cluster).machines.map(async ({ name }) => {
    const { stdout } = await fleet.machine(name).sh(script)
    const [kernel = '', ...tools] = stdout.trim().split('\n')
    return { name, kernel, tools }
  })
  const results = await Promise.allSettled(queries)
  const machines = results
    .filter((result) => result.status === 'fulfilled')
    .map(({ value }) => value)

  return {
    kernels: Object.fromEntries(machines.map(({ name, kernel }) => [name, kernel])),
    missingTools: Object.fromEntries(machines.map(({ name, tools }) => [name, tools])),
  }
}

const getEtcdPrefix = (cluster: Cluster): string => cluster.etcd.external?.prefix ?? '/registry'

const readEtcdHashes = async (
  members: Parameters<typeof compareStores>[0],
  signal: AbortSignal,
): ReturnType<DrillEnvironment['hashes']> => {
  const hashes = await compareStores(members, { withinMs: 10_000, deadlineMs: 5000, signal })
  const singleMember = members.length === 1 ? { isOnlyMember: true as const } : {}

  return hashes.map(({ machine, revision, hash }) => ({
    member: machine,
    revision,
    hash,
    ...singleMember,
  }))
}

const revertOpenFaults = async (
  scope: DrillScope,
): ReturnType<DrillEnvironment['undoOpenFaults']> => {
  const faults = await undoOpenFaults(scope)
  return faults.map((fault) => ({ what: `${fault.machine}: ${fault.what}`, ok: fault.ok }))
}

/** Throws cluster-not-built if this computer has no keys for the cluster. */
export const buildDrillEnvironment = async (
  session: Session,
  provider: Provider,
  scope: DrillScope,
  request: DrillRequest,
): Promise<DrillEnvironment> => {
  const { fleet, lab } = scope
  const cluster = await detectForeignVirtualIp(scope.cluster, fleet)
  const checkOptions = await getObserveOptions(session)
  const measurementTarget = await toMeasuredCluster(
    { ...session, cluster, fleet },
    provider,
    request.probes,
  )
  const { connections } = measurementTarget

  const runId = generateRunId()
  const namespace = getDrillNamespace(runId)
  const { kernels, ...missingTools } = await inspectMachines(scope)
  const dns = await trackDnsPlacement(session.ctx, () => listDnsNodes(connections.anyServer))

  const readHostState = async (): Promise<HostsState> => ({
    ...missingTools,
    localMachines: await findLocalHosts(scope),
    dns: await listDnsNodes(connections.anyServer).catch(fallBackTo([])),
  })

  const measure: DrillEnvironment['measure'] = async (sink, signal) => {
    const measurement = await startMeasurement(measurementTarget, runId, sink, signal)

    const stop = async (): Promise<void> => {
      await measurement.stop()
      if (lab) return

      const isRemoved = await waitForNamespaceRemoval(
        measurementTarget,
        namespace,
        namespaceRemovalTimeoutMs,
        signal,
      )
      if (!isRemoved) {
        sink.problem(`Kubernetes has not finished deleting the namespace ${namespace}`)
      }
    }

    return { ...measurement, stop }
  }

  const listFinalSources: DrillEnvironment['finalSources'] = (prefix) => {
    const apiServers = [...connections.apiServers].map(([machine, client]) =>
      createApiServerSource(machine, client, namespace, prefix),
    )
    const etcdMembers = connections.etcd.map(({ machine, client }) =>
      createEtcdMemberSource(machine, client, getEtcdPrefix(cluster), namespace, prefix),
    )

    return [...apiServers, ...etcdMembers]
  }

  const environment: DrillEnvironment = {
    cluster,
    timing: session.ctx.timing,
    computer: await readComputerFacts(lab !== undefined),
    kernels,
    ...(lab ? {} : { readHostsState: readHostState }),
    suspendedMs,
    mayHold: hasAnyVirtualIp(cluster) ? balancers(cluster).map((balancer) => balancer.name) : [],
    ...createLimits(cluster, request, { dnsOnControlPlane: dns.isOnControlPlane }),
    applicationLimitMs: request.maxApplicationOutageMs,
    restoreDns: dns.restore,
    ...createClusterQueries(connections.anyServer),
    check: (only) =>
      only ? checkCluster({ ...checkOptions, only }) : checkAfterRestart(checkOptions),
    waitForChecks: (deadlineMs, signal, toleratedChecks) => {
      const accepts = ({ id, verdict }: CheckResult): boolean =>
        verdict === 'True' || toleratedChecks?.has(id) === true
      return waitForChecks(
        { ...checkOptions, signal },
        { deadlineMs, everyMs: checkIntervalMs, accepts },
      )
    },
    open: (spec, victims, options) => openFault(spec, victims, { ...scope, ...options }),
    ...(lab
      ? {
          watchFromOutside: (machine: string) =>
            watchFromOutside(lab, machine, cluster.endpoint.address),
        }
      : {}),
    measure,
    finalSources: listFinalSources,
    hashes: (signal) => readEtcdHashes(connections.etcd, signal),
    undoOpenFaults: () => revertOpenFaults(scope),
  }

  return lab
    ? withWorkloadCheck(environment, connections.endpoint)
    : withPower(environment, getHostsPower(scope, request), connections.endpoint)
}
