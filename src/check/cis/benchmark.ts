import { isHardened } from '../../features/hardening/model.js'
import type { Cluster } from '../../model/cluster.js'
import type { CisFacts } from '../../observe/cis/facts.js'
import type { CisStatus, Control, Evidence } from './control.js'
import { accessControls } from './controls/access.js'
import { apiServerControls } from './controls/api-server.js'
import { controlPlaneFileControls } from './controls/control-plane-files.js'
import { controllerControls } from './controls/controllers.js'
import { etcdControls } from './controls/etcd.js'
import { nodeControls } from './controls/nodes.js'
import { workloadControls } from './controls/workloads.js'

export interface CisResult {
  id: string
  title: string
  status: CisStatus
  /** Why quorate deviates from the control, or why the control does not apply. */
  reason?: string
  /** For a failure: the cluster file field that fixes it, if there is one, and what to do. */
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

export const cisControls: readonly Control[] = [
  controlPlaneFileControls,
  apiServerControls,
  controllerControls,
  etcdControls,
  accessControls,
  nodeControls,
  workloadControls,
]
  .flat()
  .sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))

/** If a control's status differs between sources (such as machines), the earliest here wins. */
const statusPrecedence: readonly CisStatus[] = [
  'fail',
  'unknown',
  'deviation',
  'manual',
  'pass',
  'not-applicable',
]

const collectEvidence = ({ test, deviation }: Control, facts: CisFacts): Evidence[] => {
  const conditions = deviation?.onlyIf?.run(facts)

  const isIntentional = (source: string): boolean => {
    if (!deviation) return false
    if (!conditions) return true
    return conditions.some(
      (condition) => condition.source === source && condition.status === 'pass',
    )
  }

  return (test?.run(facts) ?? []).map((evidence) => {
    const isDeviation = evidence.status === 'fail' && isIntentional(evidence.source)
    return isDeviation ? { ...evidence, status: 'deviation' } : evidence
  })
}

const getRemediation = (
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

const getStatus = ({ test, deviation }: Control, evidence: readonly Evidence[]): CisStatus => {
  const sourceStatuses = evidence.map(({ status }) => status)
  const worstStatus = statusPrecedence.find((status) => sourceStatuses.includes(status))
  if (worstStatus) return worstStatus
  if (test) return 'not-applicable'

  return deviation ? 'deviation' : 'manual'
}

const getReason = ({ test, deviation }: Control, status: CisStatus): string | undefined => {
  if (status === 'deviation') return deviation?.reason
  if (status === 'not-applicable') return test?.absent
  return undefined
}

const evaluateControl = (control: Control, facts: CisFacts): CisResult => {
  const { id, title } = control
  const evidence = collectEvidence(control, facts)
  const status = getStatus(control, evidence)
  const reason = getReason(control, status)

  return {
    id,
    title,
    status,
    ...(reason ? { reason } : {}),
    ...(status === 'fail' ? getRemediation(control, facts.cluster) : {}),
    evidence,
  }
}

/**
 * Evaluates all controls of the CIS Kubernetes Benchmark. A status depends only on what was
 * observed, never on the security profile that the cluster file declares.
 */
export const evaluateCis = (facts: CisFacts): CisReport => {
  const results = cisControls.map((control) => evaluateControl(control, facts))
  const counts = statusPrecedence.map((status) => [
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
