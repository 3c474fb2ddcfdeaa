// Diagnoses the components that run as ordinary pods, such as CoreDNS and kube-proxy.

import { toPlainLine } from '../../base/plain-line.js'
import { fallBackTo } from '../../base/trace.js'
import { listWorkloadPaths, readCheckFailures, selectCause } from '../../check/stuck-workloads.js'
import { describePodFailure, type PodFailure } from '../../drain/stuck-pods.js'
import { guestScript } from '../../machine/guest-script.js'
import type { CheckResult } from '../../model/check.js'
import { formatHint } from '../../model/hint-context.js'
import type { Diagnosis } from '../../model/problem.js'
import { type LogLine, listPublicNames, parseLogLine } from '../../observe/components/log-line.js'
import type { StepContext } from '../context.js'
import { selectMachines } from './evidence.js'
import { adviseOnLimit } from './limit-advice.js'

const readFatalLine = async (
  ctx: StepContext,
  { pod, kind }: PodFailure,
): Promise<LogLine | undefined> => {
  const [machine] = selectMachines(ctx, [pod?.spec?.nodeName ?? ''])
  const uid = pod?.metadata.uid
  if (kind !== 'crash-loop' || !machine || !uid) return undefined

  const script = guestScript('observe/pod-fatal-line.sh', { uid }, 'observe/fatal-lines.sh')
  const { stdout } = await ctx.fleet.machine(machine).sh(script, { timeoutMs: 5000 })
  return parseLogLine(stdout.trim(), listPublicNames(ctx.cluster))
}

export const diagnoseSystemPod = async (
  ctx: StepContext,
  failure: PodFailure,
): Promise<Diagnosis> => {
  const text = toPlainLine(describePodFailure(failure), 600)
  const line = await readFatalLine(ctx, failure).catch(fallBackTo(undefined))
  if (!line?.text) return { causes: [{ text }] }

  const causes = [{ text, log: line.text }]
  const hint = line.limit
    ? adviseOnLimit(ctx, failure.pod?.spec?.nodeName ?? '', line.limit)
    : 'correct that in the cluster file, or undo the edit that quorate plan shows. Then: {apply}'
  return ctx.cluster.observed ? { causes } : { causes, hint: formatHint(hint) }
}

/** Undefined unless a pod that the check needs has an error or a warning. */
export const diagnoseCheckPods = async (
  ctx: StepContext,
  result: CheckResult,
): Promise<Diagnosis | undefined> => {
  if (listWorkloadPaths(ctx.cluster, result.id).length === 0) return undefined

  const client = await ctx.api(2000)
  if (!client) return undefined

  const failures = await readCheckFailures(client, ctx.cluster, result).catch(fallBackTo([]))
  const failure = selectCause(failures)
  return failure && diagnoseSystemPod(ctx, failure)
}
