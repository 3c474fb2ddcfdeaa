import { hasAddress, programOf, type Survey, type SurveyedHost, type SurveyedProcess } from '../../model/survey.js'
import { pacemakerHasEndpoint, pacemakerPeersOf, pacemakerRuns } from '../pacemaker/hosts.js'
import type { Rule } from '../program.js'
import { instanceOn, proxyOn } from './balancers.js'

/** A host can also have a web server or an etcd that the cluster does not use. */
const serves = (survey: Survey, host: SurveyedHost, { program }: SurveyedProcess): boolean => {
  if (pacemakerRuns(host, program)) return false
  if (program === 'corosync' || program === 'pacemaker') return pacemakerHasEndpoint(survey, host)
  if (program === 'keepalived') return instanceOn(survey, host) !== undefined
  if (program === 'etcd') return survey.etcd?.some(({ machine }) => machine === host.name) === true
  if (program === 'kubelet') return survey.api?.nodes?.some(({ metadata }) => metadata.name === host.name) === true
  return program.startsWith('kube-') || proxyOn(survey, host)?.program === program
}

export const notRunning: Rule = {
  id: 'cluster/not-running',
  title: 'A component does not run, or will not after a reboot',
  explanation: `While the other hosts work, nobody notices that a standby is down, or that its service was started by hand and never
enabled. The cluster then has less redundancy than its configuration shows.`,
  *check({ survey }) {
    const members = survey.hosts.flatMap((host) => pacemakerPeersOf(survey, host))
    for (const host of survey.hosts) {
      const { stopped = [], processes = [], units = {} } = host.live ?? {}
      const naming = survey.hosts.find((other) => instanceOn(survey, other)?.peers.some((peer) => hasAddress(host, peer)))
      if (naming && !programOf(host, 'keepalived'))
        yield {
          host: host.name,
          message: `keepalived neither runs nor is enabled, although ${naming.name} has this host as its peer.`,
          consequence: 'This host does not take over the virtual IP.',
          correction: ['systemctl enable --now keepalived'],
        }
      const isListed = members.some(({ name, address = '' }) => hasAddress(host, address) || (name ?? address) === host.live?.hostname)
      if (isListed && !programOf(host, 'pacemaker'))
        yield {
          host: host.name,
          message: `Pacemaker neither runs nor is enabled, although Corosync has this host in its list of nodes.`,
          consequence: 'This host does not take over the virtual IP.',
          correction: ['systemctl enable --now corosync pacemaker'],
        }
      for (const { program, unit, manifest } of stopped.filter((one) => serves(survey, host, one)))
        yield {
          host: host.name,
          message: `${program} does not run, although ${unit ?? manifest} is there.`,
          consequence: 'The cluster survives one failure less.',
          correction: [unit ? `journalctl -u ${unit} -n 50` : 'journalctl -u kubelet -n 50'],
        }
      // pacemaker.service starts Corosync.
      for (const { program, unit = '' } of processes.filter((one) => serves(survey, host, one)))
        if (units[unit]?.enabled === false && program !== 'corosync')
          yield {
            host: host.name,
            message: `${unit} runs, but is not enabled.`,
            consequence: `After a reboot, ${program} may not start. The cluster then survives one failure less.`,
            correction: [`systemctl enable ${unit}`],
          }
    }
  },
}
