import { type CisReport, evaluateCis } from '../../check/cis/benchmark.js'
import { problemError } from '../../model/problem.js'
import { observeCis } from '../../observe/cis/observe.js'
import { withReadOnlySession } from '../access/find-target.js'
import { requireRunning } from '../access/require-running.js'
import type { CommandOptions } from '../options.js'

/**
 * Compares a running cluster with the CIS Kubernetes Benchmark. Throws cluster-not-built,
 * lab-not-running.
 */
export const checkCis = (file: string | undefined, options: CommandOptions): Promise<CisReport> =>
  withReadOnlySession(
    file,
    options,
    async ({ cluster, fleet, credentials, connections }, target) => {
      await requireRunning(target, 'check --cis NAME')
      if (!credentials || !connections) {
        throw problemError('cluster-not-built', { cluster: cluster.name })
      }

      const facts = await observeCis({
        cluster,
        ca: credentials.api.ca,
        machine: (name) => fleet.machine(name),
        connections,
        signal: options.signal,
      })

      return evaluateCis(facts)
    },
  )
