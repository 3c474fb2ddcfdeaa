// Health checks that a machine would come back from a reboot as it runs now. The `boot` facts list
// what would keep it from starting, the `stale` facts what runs differently from its files on disk.

import { formatSshHint } from '../machine/ssh-hint.js'
import type { Cluster } from '../model/cluster.js'
import { formatHint } from '../model/hint-context.js'
import type { Live } from '../observe/live.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
  withNote,
} from './check.js'
import { needsManagedFiles } from './requirements.js'

const inspectMachines = (
  cluster: Cluster,
  { startup = [] }: Live,
  kind: 'boot' | 'stale',
): Finding[] =>
  cluster.machines.map(({ name }) => {
    const facts = startup.find(({ machine }) => machine === name)
    const failures = facts?.[kind]
    if (!failures) return findingUnknown(name, facts?.error)
    return failures.length > 0 ? findingFailed(name, failures.join(', ')) : findingOk(name)
  })

const describeUngracefulShutdown = ({ startup = [] }: Live): string | undefined => {
  const names = startup.filter(({ isAbrupt }) => isAbrupt).map(({ machine }) => machine)
  if (names.length === 0) return undefined

  const hint =
    'the kubelet needs systemd-logind and a shutdownGracePeriod. Until then, use quorate machine reboot'
  return `no graceful node shutdown on ${formatNameList(names)}, so a reboot fails requests to its pods: ${hint}`
}

/** The findings about units, images and files that quorate has installed. */
const restorable = [
  /service is (disabled|masked|missing)/,
  /the image .* is missing|\/opt\/cni\/bin lacks/,
  /(\/usr\/local\/bin\/\S+|\.yaml|\.conf) is missing(?!, without)/,
  /\/pki\/(etcd\/|apiserver|front-proxy|kubelet|ca\.|sa\.)\S* is missing/,
]

const withBootHint = (finding: Finding): Finding<{ next: string }> => {
  if (finding.state !== 'failed') return finding

  const next = restorable.some((pattern) => pattern.test(finding.text))
    ? formatHint('{apply}')
    : `correct that on ${finding.name}; quorate plan shows edits of quorate's files`
  return { ...finding, data: { next } }
}

const startupCheck = defineCheck({
  id: 'machines/startup',
  description: 'every machine has the units, files and images that it needs after a reboot',
  needs: ['startup'],
  isAdvisory: true,
  requires: [needsManagedFiles],
  evaluate: (cluster, _observed, live) => {
    const findings = inspectMachines(cluster, live, 'boot').map(withBootHint)
    const evidence = `on ${findings.length} machines`
    const evaluation = evaluateFindings(findings, 'machine-would-not-start', evidence)

    return withNote(evaluation, describeUngracefulShutdown(live))
  },
})

const adviseOnStale = ({ name, text }: Finding): string =>
  /binary that was replaced|is not running/.test(text)
    ? formatHint('{apply}')
    : `undo the edit (quorate plan shows it), or restart the component on ${name}`

const withHint = (
  cluster: Cluster,
  { startup = [] }: Live,
  finding: Finding,
): Finding<{ next: string }> => {
  if (finding.state !== 'failed') return finding

  const repair = startup.find(({ machine }) => machine === finding.name)?.manifestRepair
  const next = repair ? formatSshHint(cluster, finding.name, repair) : adviseOnStale(finding)
  return { ...finding, data: { next } }
}

const upToDateCheck = defineCheck({
  id: 'machines/current',
  description: 'the running components of every machine match their files on disk',
  needs: ['startup', 'machines'],
  isAdvisory: true,
  requires: [needsManagedFiles],
  evaluate: (cluster, observed, live) => {
    const findings = inspectMachines(cluster, live, 'stale').map((finding) => {
      const facts = observed.machines.find(({ machine }) => machine === finding.name)
      const outdatedUnit = facts?.outdated?.[0]
      if (finding.state !== 'ok' || !outdatedUnit) return finding

      return findingFailed(finding.name, `${outdatedUnit} runs a binary that was replaced`)
    })

    return evaluateFindings(
      findings.map((finding) => withHint(cluster, live, finding)),
      'program-differs-from-files',
      `on ${findings.length} machines`,
    )
  },
})

export const startupChecks: readonly Check[] = [startupCheck, upToDateCheck]
