// Checks the components on the machines themselves. Kubernetes takes up to a minute to report a
// stopped kubelet or containerd, and never reports a standby scheduler in a crash loop.

import type { MachineComponents } from '../observe/components/facts.js'
import {
  findComponentFailure,
  findShortage,
  isLastingFailure,
} from '../observe/components/failures.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
} from './check.js'
import { needsManagedFiles } from './requirements.js'

const inspectMachine = (name: string, facts: MachineComponents | undefined): Finding => {
  if (!facts || facts.error) return findingUnknown(name, facts?.error)

  const failed = facts.components.find(isLastingFailure)
  if (failed) return findingFailed(name, `${failed.name} ${findComponentFailure(failed)}`)

  const shortage = findShortage(facts)
  return shortage ? findingFailed(name, shortage.description) : findingOk(name)
}

export const componentsCheck: Check = defineCheck({
  id: 'machines/components',
  description: 'the components of every machine run, and can write to their disks',
  needs: ['components'],
  isAdvisory: true,
  requires: [needsManagedFiles],
  evaluate: (cluster, _observed, { components = [] }) => {
    const findings = cluster.machines.map(({ name }) =>
      inspectMachine(
        name,
        components.find(({ machine }) => machine === name),
      ),
    )

    return evaluateFindings(findings, 'component-failing', `on ${findings.length} machines`)
  },
})
