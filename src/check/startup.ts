import type { Cluster } from '../model/cluster.js'
import type { Live } from '../observe/live.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  withNote,
  wrong,
} from './claim.js'
import { withOwnFiles } from './requirements.js'

const findingsOf = (cluster: Cluster, { startup = [] }: Live, kind: 'boot' | 'stale'): Finding[] =>
  cluster.machines.map(({ name }) => {
    const facts = startup.find(({ machine }) => machine === name)
    const found = facts?.[kind]
    if (!found) return notSeen(name, facts?.error)
    return found.length > 0 ? wrong(name, found.join(', ')) : fine(name)
  })

const abruptNote = ({ startup = [] }: Live): string | undefined => {
  const names = startup.flatMap(({ machine, isAbrupt }) => (isAbrupt ? [machine] : []))
  if (names.length === 0) return undefined

  const needs =
    'the kubelet needs systemd-logind and a shutdownGracePeriod. Until then, use quorate machine reboot'
  return `no graceful node shutdown on ${listed(names)}, so a reboot fails requests to its pods: ${needs}`
}

const startup = defineCheck({
  id: 'machines/startup',
  claim: 'every machine has the units, files and images that it needs after a reboot',
  needs: ['startup'],
  advice: true,
  requires: [withOwnFiles],
  judge: (cluster, _observed, live) =>
    withNote(
      evaluateAll(
        findingsOf(cluster, live, 'boot'),
        'machine-would-not-start',
        (all) => `on ${all.length} machines`,
      ),
      abruptNote(live),
    ),
})

const current = defineCheck({
  id: 'machines/current',
  claim: 'the programs of every machine run what their files say',
  needs: ['startup', 'machines'],
  advice: true,
  requires: [withOwnFiles],
  judge: (cluster, observed, live) => {
    const findings = findingsOf(cluster, live, 'stale').map((finding) => {
      const { outdated = [] } =
        observed.machines.find(({ machine }) => machine === finding.name) ?? {}
      return finding.state === 'fine' && outdated[0]
        ? wrong(finding.name, `${outdated[0]} runs a program that was replaced`)
        : finding
    })

    return evaluateAll(findings, 'program-differs-from-files', (all) => `on ${all.length} machines`)
  },
})

export const startupChecks: readonly Check[] = [startup, current]
