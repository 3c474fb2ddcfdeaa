import { memo } from '../../../base/memo.js'
import {
  defaultProcessor,
  isLinux,
  ownProcessor,
  runsHere,
  supportedProcessors,
} from '../../../base/processor.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import type { Bundle } from '../../../bundle/ensure.js'
import { findBinaries } from '../../../bundle/ready.js'
import { wantedBy } from '../../../bundle/wanted.js'
import { isPinned } from '../../../config/versions.js'
import type { Machine } from '../../../machine/machine.js'
import { queryProcessor } from '../../../machine/processor.js'
import { SshMachine } from '../../../machine/ssh.js'
import { onThisComputer, type WithWorkplace } from '../../../machine/workplace.js'
import { onHost } from '../../../machine/workplace-on-host.js'
import { problemError } from '../../../model/problem.js'
import { bundlePartOf, parts } from '../../../steps/programs.js'
import type { Target } from '../../access/place.js'
import type { ApplyOptions } from '../../options.js'
import { bundleFor } from './prepare-bundle.js'

/**
 * The bundles of a cluster, one for each architecture of its machines. Each is built when it is
 * first needed.
 */
export interface Bundles {
  /** The bundle for the machine's architecture. Throws processor-type-differs. */
  for(machine: Machine): Promise<Bundle>
  /** The bundle for a lab, or for the first host that responds. */
  main(): Promise<Bundle>
  /** The digest to store in the cluster's record, if its Kubernetes version is not pinned. */
  kubernetesDigest(): Promise<string | undefined>
  /**
   * A runner for the bundle's binaries: local if they run on this computer, otherwise on a host.
   * With `onlyCached`, it is undefined unless the binaries are cached.
   */
  getRunner(): Promise<WithWorkplace>
  getRunner(options: { onlyCached: boolean }): Promise<WithWorkplace | undefined>
}

/**
 * Creates the lazily built bundles of a cluster. `recorded` is the digest that the binaries of an
 * unpinned Kubernetes version must have. For `forLab`, see `prepareClusterBundle`.
 */
export const bundlesOf = (
  { cluster, fleet }: Pick<Target, 'cluster' | 'fleet'>,
  options: Pick<ApplyOptions, 'emit' | 'signal' | 'source'>,
  {
    forLab = false,
    recorded: recordedDigest,
  }: { forLab?: boolean; recorded?: string | undefined } = {},
): Bundles => {
  const architectureQueries = new WeakMap<Machine, Promise<string>>()

  const getArchitecture = (machine: Machine): Promise<string> => {
    let query = architectureQueries.get(machine)
    query ??= fleet.isLab ? Promise.resolve(ownProcessor()) : queryProcessor(machine)
    architectureQueries.set(machine, query)

    // Forget a failed query, so that the next call retries.
    query.catch((error: unknown) => {
      discardError(error)
      architectureQueries.delete(machine)
    })

    return query
  }

  // Control planes come first: they already have the data that a test run may copy to them.
  const hosts = parts.flatMap((part) =>
    cluster.machines.filter((machine) => part !== 'none' && bundlePartOf(machine) === part),
  )

  const findFirstReachableHost = async (): Promise<{ machine: Machine; processor: string }> => {
    const failures: unknown[] = []
    for (const machine of hosts.map(({ name }) => fleet.machine(name))) {
      const architecture = await getArchitecture(machine).catch(
        (error: unknown) => void failures.push(error),
      )
      if (architecture) return { machine, processor: architecture }
    }

    throw failures[0]
  }

  /** Each architecture's binaries have their own digest, but the record has room for only one. */
  const hasMixedDigests = async (): Promise<boolean> => {
    if (isPinned(cluster.kubernetesVersion)) return false

    const architectures = await Promise.all(
      hosts.map(({ name }) => getArchitecture(fleet.machine(name)).catch(fallBackTo(undefined))),
    )
    return new Set(architectures.filter(Boolean)).size > 1
  }

  const getExpectedDigest = async (): Promise<string | undefined> =>
    (await hasMixedDigests()) ? undefined : recordedDigest

  let lastBuild: Promise<Bundle> | undefined
  const getBundle = memo((architecture) => {
    // Builds run one at a time, because they report progress under the same steps.
    const build = async (): Promise<Bundle> =>
      bundleFor(cluster, options, {
        forLab,
        processor: architecture,
        kubernetesDigest: await getExpectedDigest(),
      })

    lastBuild = lastBuild ? lastBuild.catch(fallBackTo(undefined)).then(build) : build()
    return lastBuild
  })

  const findCachedBinaries = async (
    architecture: string,
  ): Promise<Bundle['binaries'] | undefined> =>
    findBinaries({
      ...wantedBy(cluster),
      processor: architecture,
      kubernetesDigest: recordedDigest,
    })

  const getMainBundle = async (): Promise<Bundle> => {
    if (fleet.isLab || hosts.length === 0) return getBundle(defaultProcessor())

    const host = await findFirstReachableHost()
    return getBundle(host.processor)
  }

  const getRunner = async ({ onlyCached = false } = {}): Promise<WithWorkplace | undefined> => {
    const localBinaries = isLinux() ? await findCachedBinaries(ownProcessor()) : undefined
    if (localBinaries) return onThisComputer(localBinaries)

    const host = await findFirstReachableHost().catch((error: unknown) => {
      if (!isLinux() && !onlyCached) throw error
      discardError(error)
    })
    if (!host && !isLinux()) return undefined

    const architecture = host?.processor ?? ownProcessor()
    let binaries = await findCachedBinaries(architecture)
    if (!binaries && !onlyCached) binaries = (await getBundle(architecture)).binaries
    if (!binaries) return undefined

    if (host?.machine instanceof SshMachine && !runsHere(architecture)) {
      return onHost(host.machine, binaries)
    }
    return onThisComputer(binaries)
  }

  const getMachineBundle = async (machine: Machine): Promise<Bundle> => {
    const needsOnlyPackages = cluster.machines.some(
      (spec) => spec.name === machine.name && bundlePartOf(spec) === 'none',
    )
    if (needsOnlyPackages) return getMainBundle()

    const architecture = await getArchitecture(machine)
    if (supportedProcessors.includes(architecture)) return getBundle(architecture)

    throw problemError(
      'processor-type-differs',
      { has: architecture, needs: supportedProcessors.join(' or ') },
      { machine: machine.name },
    )
  }

  const getKubernetesDigest = async (): Promise<string | undefined> => {
    if (!lastBuild || (await hasMixedDigests())) return recordedDigest

    const bundle = await lastBuild
    return bundle.kubernetesDigest ?? recordedDigest
  }

  return {
    main: getMainBundle,
    for: getMachineBundle,
    kubernetesDigest: getKubernetesDigest,
    getRunner: getRunner as Bundles['getRunner'],
  }
}
