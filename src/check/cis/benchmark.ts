import { isHardened } from '../../features/hardening/model.js'
import type { Cluster } from '../../model/cluster.js'
import type { CisFacts } from '../../observe/cis/facts.js'
import type { CisStatus, Control, Evidence } from './control.js'
import { access } from './controls/access.js'
import { apiServer } from './controls/api-server.js'
import { controlPlaneFiles } from './controls/control-plane-files.js'
import { controllers } from './controls/controllers.js'
import { etcd } from './controls/etcd.js'
import { nodeControls } from './controls/nodes.js'
import { workloads } from './controls/workloads.js'

export interface CisResult {
  id: string
  title: string
  status: CisStatus
  /** Of a deviation, or why the control does not apply. */
  reason?: string
  /** Of a failure: the field of the cluster file that helps, if there is one, and what to do. */
  field?: string
  remedy?: string
  evidence: Evidence[]
}

export interface CisReport {
  cluster: string
  benchmark: string
  notice: string
  summary: Record<CisStatus, number>
  controls: CisResult[]
}

export const controls: readonly Control[] = [
  controlPlaneFiles,
  apiServer,
  controllers,
  etcd,
  access,
  nodeControls,
  workloads,
]
  .flat()
  .sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))

/** A control has the first of these that a source has. */
const statuses: readonly CisStatus[] = [
  'fail',
  'unknown',
  'deviation',
  'manual',
  'pass',
  'not-applicable',
]

const evidenceOf = ({ test, deviation }: Control, facts: CisFacts): Evidence[] => {
  const conditions = deviation?.onlyIf?.run(facts)

  const isOnPurpose = (source: string): boolean =>
    deviation !== undefined &&
    (conditions?.some((condition) => condition.source === source && condition.status === 'pass') ??
      true)

  return (test?.run(facts) ?? []).map((one) =>
    one.status === 'fail' && isOnPurpose(one.source) ? { ...one, status: 'deviation' } : one,
  )
}

const helpFor = (
  { test, profile }: Control,
  cluster: Cluster,
): Pick<CisResult, 'field' | 'remedy'> => {
  if (profile && !isHardened(cluster) && !cluster.hosted) {
    return {
      field: 'spec.security.profile',
      remedy: 'set spec.security.profile to hardened, then run quorate up',
    }
  }

  if (test?.field) {
    return {
      field: test.field,
      remedy: `look at ${test.field} and at what quorate plan shows, then run quorate up`,
    }
  }

  return test?.remedy ? { remedy: test.remedy } : {}
}

const resultOf = (control: Control, facts: CisFacts): CisResult => {
  const { id, title, test, deviation } = control
  const evidence = evidenceOf(control, facts)
  const withoutEvidence = test ? 'not-applicable' : deviation ? 'deviation' : 'manual'
  const status =
    statuses.find((candidate) => evidence.some((seen) => seen.status === candidate)) ??
    withoutEvidence

  const reason =
    status === 'deviation'
      ? deviation?.reason
      : status === 'not-applicable'
        ? test?.absent
        : undefined

  return {
    id,
    title,
    status,
    ...(reason ? { reason } : {}),
    ...(status === 'fail' ? helpFor(control, facts.cluster) : {}),
    evidence,
  }
}

/**
 * Evaluates all controls. Only the facts decide a status: the profile in the cluster file proves
 * nothing.
 */
export const evaluateCis = (facts: CisFacts): CisReport => {
  const results = controls.map((control) => resultOf(control, facts))
  const counts = statuses.map((status) => [
    status,
    results.filter((result) => result.status === status).length,
  ])

  return {
    cluster: facts.cluster.name,
    benchmark: 'CIS Kubernetes Benchmark 1.12',
    notice:
      "The numbers are the benchmark's, the titles and tests are quorate's. This is no certification.",
    summary: Object.fromEntries(counts),
    controls: results,
  }
}
