// A bundle has the binaries and images that quorate installs, for one CPU architecture (the
// `processor` option). If this release does not list ("pin") the Kubernetes version, the digest of
// its binaries is recorded with the cluster, and later bundles must match it.

import {
  canRunLocally,
  getDefaultArch,
  getLocalArch,
  isLinux,
  supportedArchitectures,
} from '../../../base/architecture.js'
import { memo } from '../../../base/memo.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import { getDesiredBundleSpec, hasPinnedKubernetes } from '../../../bundle/bundle-spec.js'
import type { Bundle } from '../../../bundle/ensure.js'
import { findBinaries } from '../../../bundle/ready.js'
import { queryArchitecture } from '../../../machine/architecture.js'
import type { Machine } from '../../../machine/machine.js'
import { remoteScratchRunner } from '../../../machine/remote-scratch-runner.js'
import { localScratchRunner, type WithScratchRunner } from '../../../machine/scratch-runner.js'
import { SshMachine } from '../../../machine/ssh.js'
import { problemError } from '../../../model/problem.js'
import { bundleParts, getBundlePart } from '../../../steps/binaries.js'
import type { Target } from '../../access/cluster-target.js'
import type { ApplyOptions } from '../../options.js'
import { readDownloadDigests } from '../../state/applied.js'
import { prepareClusterBundle } from './prepare-bundle.js'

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
  /** The digests of downloads in the bundles built so far, also for the cluster's record. */
  downloadDigests(): Record<string, string>
  /**
   * A runner for the bundle's binaries: local if they run on this computer, otherwise on a host.
   * With `onlyCached`, it is undefined unless the binaries are cached.
   */
  getRunner(): Promise<WithScratchRunner>
  getRunner(options: { onlyCached: boolean }): Promise<WithScratchRunner | undefined>
}

/**
 * Creates the lazily built bundles of a cluster. `recorded` is the digest that the binaries of an
 * unpinned Kubernetes version must have. For `forLab`, see `prepareClusterBundle`.
 */
export const createBundles = (
  { cluster, fleet, state }: Pick<Target, 'cluster' | 'fleet' | 'state'>,
  options: Pick<ApplyOptions, 'emit' | 'signal' | 'source'>,
  {
    forLab = false,
    recorded: recordedDigest,
  }: { forLab?: boolean; recorded?: string | undefined } = {},
): Bundles => {
  const architectureQueries = new WeakMap<Machine, Promise<string>>()

  const getArchitecture = (machine: Machine): Promise<string> => {
    let query = architectureQueries.get(machine)
    query ??= fleet.isLab ? Promise.resolve(getLocalArch()) : queryArchitecture(machine)
    architectureQueries.set(machine, query)

    // Forget a failed query, so that the next call retries.
    query.catch((error: unknown) => {
      discardError(error)
      architectureQueries.delete(machine)
    })

    return query
  }

  // Control planes come first: they already have the data that a test run may copy to them.
  const hosts = bundleParts.flatMap((part) =>
    cluster.machines.filter((machine) => part !== 'none' && getBundlePart(machine) === part),
  )

  const findFirstReachableHost = async (): Promise<{ machine: Machine; architecture: string }> => {
    const failures: unknown[] = []
    for (const machine of hosts.map(({ name }) => fleet.machine(name))) {
      const architecture = await getArchitecture(machine).catch(
        (error: unknown) => void failures.push(error),
      )
      if (architecture) return { machine, architecture }
    }

    throw failures[0]
  }

  /**
   * Each architecture's binaries have their own digest, but the record has room for only one. So a
   * cluster with several architectures neither verifies nor updates it.
   */
  const hasMixedDigests = async (): Promise<boolean> => {
    if (hasPinnedKubernetes(getDesiredBundleSpec(cluster))) return false

    const architectures = await Promise.all(
      hosts.map(({ name }) => getArchitecture(fleet.machine(name)).catch(fallBackTo(undefined))),
    )
    return new Set(architectures.filter(Boolean)).size > 1
  }

  const getExpectedDigest = async (): Promise<string | undefined> =>
    (await hasMixedDigests()) ? undefined : recordedDigest

  const downloadDigests: Record<string, string> = {}
  let lastBuild: Promise<Bundle> | undefined
  const getBundle = memo((architecture) => {
    // Builds run one at a time, because they report progress under the same steps.
    const build = async (): Promise<Bundle> => {
      const bundle = await prepareClusterBundle(cluster, options, {
        forLab,
        processor: architecture,
        kubernetesDigest: await getExpectedDigest(),
        downloadDigests: await readDownloadDigests(state),
      })

      Object.assign(downloadDigests, bundle.downloadDigests)
      return bundle
    }

    lastBuild = lastBuild ? lastBuild.catch(fallBackTo(undefined)).then(build) : build()
    return lastBuild
  })

  const findCachedBinaries = async (
    architecture: string,
  ): Promise<Bundle['binaries'] | undefined> =>
    findBinaries({
      ...getDesiredBundleSpec(cluster),
      processor: architecture,
      kubernetesDigest: recordedDigest,
    })

  const getMainBundle = async (): Promise<Bundle> => {
    if (fleet.isLab || hosts.length === 0) return getBundle(getDefaultArch())

    const host = await findFirstReachableHost()
    return getBundle(host.architecture)
  }

  const getRunner = async ({ onlyCached = false } = {}): Promise<WithScratchRunner | undefined> => {
    const localBinaries = isLinux() ? await findCachedBinaries(getLocalArch()) : undefined
    if (localBinaries) return localScratchRunner(localBinaries)

    const host = await findFirstReachableHost().catch((error: unknown) => {
      if (!isLinux() && !onlyCached) throw error
      discardError(error)
    })
    if (!host && !isLinux()) return undefined

    const architecture = host?.architecture ?? getLocalArch()
    let binaries = await findCachedBinaries(architecture)
    if (!binaries && !onlyCached) binaries = (await getBundle(architecture)).binaries
    if (!binaries) return undefined

    if (host?.machine instanceof SshMachine && !canRunLocally(architecture)) {
      return remoteScratchRunner(host.machine, binaries)
    }
    return localScratchRunner(binaries)
  }

  const getMachineBundle = async (machine: Machine): Promise<Bundle> => {
    const needsOnlyPackages = cluster.machines.some(
      (spec) => spec.name === machine.name && getBundlePart(spec) === 'none',
    )
    if (needsOnlyPackages) return getMainBundle()

    const architecture = await getArchitecture(machine)
    if (supportedArchitectures.includes(architecture)) return getBundle(architecture)

    throw problemError(
      'processor-type-differs',
      { has: architecture, needs: supportedArchitectures.join(' or ') },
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
    downloadDigests: () => ({ ...downloadDigests }),
    getRunner: getRunner as Bundles['getRunner'],
  }
}
