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
  /** Throws processor-type-differs. */
  for(machine: Machine): Promise<Bundle>
  /** That of a lab, or of the first host that responds. */
  main(): Promise<Bundle>
  /** What the record of the cluster says about a version of Kubernetes that is not pinned. */
  kubernetesDigest(): Promise<string | undefined>
  /**
   * Where programs of the bundle can be tried: on this computer if they run on it, or else on a
   * host. With `onlyCached`, it is undefined unless the cache has them.
   */
  workplace(): Promise<WithWorkplace>
  workplace(options: { onlyCached: boolean }): Promise<WithWorkplace | undefined>
}

/**
 * `recorded` is the digest that the programs of a version that is not pinned must have. `forLab`:
 * see `bundleFor`.
 */
export const bundlesOf = (
  { cluster, fleet }: Pick<Target, 'cluster' | 'fleet'>,
  options: Pick<ApplyOptions, 'emit' | 'signal' | 'source'>,
  { forLab = false, recorded }: { forLab?: boolean; recorded?: string | undefined } = {},
): Bundles => {
  const asked = new WeakMap<Machine, Promise<string>>()

  const processorOf = (machine: Machine): Promise<string> => {
    const response =
      asked.get(machine) ??
      (fleet.isLab ? Promise.resolve(ownProcessor()) : queryProcessor(machine))
    asked.set(machine, response)
    response.catch((error: unknown) => {
      discardError(error)
      return asked.delete(machine)
    })

    return response
  }

  // Control planes first: they have the data already that a trial may bring.
  const hosts = parts.flatMap((part) =>
    cluster.machines.filter((machine) => part !== 'none' && bundlePartOf(machine) === part),
  )

  const firstHost = async (): Promise<{ machine: Machine; processor: string }> => {
    const failures: unknown[] = []
    for (const machine of hosts.map(({ name }) => fleet.machine(name))) {
      const processor = await processorOf(machine).catch(
        (error: unknown) => void failures.push(error),
      )
      if (processor) return { machine, processor }
    }

    throw failures[0]
  }

  /** The record has one digest, and the programs for each type have another. */
  const isMixed = async (): Promise<boolean> => {
    if (isPinned(cluster.kubernetesVersion)) return false

    const types = await Promise.all(
      hosts.map(({ name }) => processorOf(fleet.machine(name)).catch(fallBackTo(undefined))),
    )
    return new Set(types.filter(Boolean)).size > 1
  }

  const expected = async (): Promise<string | undefined> =>
    (await isMixed()) ? undefined : recorded

  let last: Promise<Bundle> | undefined
  const ofType = memo((processor) => {
    // One after another, because they share the steps in the progress.
    const build = async (): Promise<Bundle> =>
      bundleFor(cluster, options, { forLab, processor, kubernetesDigest: await expected() })

    last = last ? last.catch(fallBackTo(undefined)).then(build) : build()
    return last
  })

  const cached = async (processor: string): Promise<Bundle['binaries'] | undefined> =>
    findBinaries({ ...wantedBy(cluster), processor, kubernetesDigest: recorded })

  const main = async (): Promise<Bundle> =>
    ofType(fleet.isLab || hosts.length === 0 ? defaultProcessor() : (await firstHost()).processor)

  const workplace = async ({ onlyCached = false } = {}): Promise<WithWorkplace | undefined> => {
    const own = isLinux() ? await cached(ownProcessor()) : undefined
    if (own) return onThisComputer(own)

    const host = await firstHost().catch((error: unknown) => {
      if (!isLinux() && !onlyCached) throw error
      discardError(error)
    })
    if (!host && !isLinux()) return undefined

    const processor = host?.processor ?? ownProcessor()
    const binaries =
      (await cached(processor)) ?? (onlyCached ? undefined : (await ofType(processor)).binaries)
    if (!binaries) return undefined

    return host?.machine instanceof SshMachine && !runsHere(processor)
      ? onHost(host.machine, binaries)
      : onThisComputer(binaries)
  }

  return {
    main,
    for: async (machine) => {
      // Such a machine gets only packages.
      if (
        cluster.machines.some(
          (candidate) => candidate.name === machine.name && bundlePartOf(candidate) === 'none',
        )
      ) {
        return main()
      }

      const has = await processorOf(machine)
      if (supportedProcessors.includes(has)) return ofType(has)

      throw problemError(
        'processor-type-differs',
        { has, needs: supportedProcessors.join(' or ') },
        { machine: machine.name },
      )
    },
    kubernetesDigest: async () =>
      (last && !(await isMixed()) ? (await last).kubernetesDigest : undefined) ?? recorded,
    workplace: workplace as Bundles['workplace'],
  }
}
