// Parses the state of Corosync and Pacemaker on a load balancer from the output of
// guest/virtual-ip/pacemaker/facts.sh. `lines(tag)` returns the output lines with that tag.

import type { VoteFacts } from '../../model/observed.js'
import type { GetTaggedLines, VipFactsCollector } from '../facts.js'
import { files } from './files.js'
import * as names from './names.js'
import { findPacemakerObstacle, listPacemakerRestrictions } from './status.js'

const waitsMs = 2000

/** The kernel's names of the processes. */
const daemons = [
  'corosync',
  'pacemakerd',
  ...['based', 'fenced', 'execd', 'attrd', 'schedulerd', 'controld'].map(
    (name) => `pacemaker-${name}`,
  ),
]

const getExitCode = (lines: GetTaggedLines, query: string): string | undefined =>
  lines('asked')
    .find((line) => line.startsWith(`${query} `))
    ?.split(' ')[1]

/**
 * Parses the quorum state from `corosync-quorumtool -s`, which exits with 2 without a quorum, and
 * from `corosync-cmapctl`.
 */
const parseVote = (lines: GetTaggedLines): VoteFacts => {
  const text = lines('quorum').join('\n')
  const quorate = /^Quorate: +(Yes|No)/m.exec(text)?.[1]
  if (!quorate || !['0', '2'].includes(getExitCode(lines, 'quorum') ?? '')) {
    return { quorate: false, error: 'Corosync does not respond' }
  }

  const visibleMembers = [...text.matchAll(/^\d+ +\d+ +(?:\S+ +)??(\S+)(?: \(local\))?$/gm)].map(
    ([, name = '']) => name,
  )
  const members = lines('cmap').flatMap(
    (line) => /^nodelist\.node\.\d+\.name \(str\) = (.+)$/.exec(line)?.[1] ?? [],
  )
  const expected = Number(/^Expected votes: +(\d+)/m.exec(text)?.[1] ?? 0)

  return {
    quorate: quorate === 'Yes',
    seen: visibleMembers,
    expected,
    ...(getExitCode(lines, 'cmap') === '0' ? { members } : {}),
  }
}

/** Without these keys, Corosync uses `none`. */
const isEncrypted = (lines: GetTaggedLines): boolean =>
  ['cipher', 'hash'].every((key) =>
    lines('cmap').some(
      (line) => line.startsWith(`totem.crypto_${key} `) && !line.endsWith('= none'),
    ),
  )

const describeStoppedDaemon = (lines: GetTaggedLines): string | undefined => {
  const [unit, state] =
    lines('service')
      .map((line) => line.split(' '))
      .find(([, state]) => state !== 'active' && state !== 'reloading') ?? []
  if (unit) return `${unit.replace(/\.service$/, '')} is ${state ?? 'unknown'}`

  for (const daemon of daemons) {
    // The kernel truncates process names to 15 characters.
    const states = lines('daemon')
      .filter((line) => line.startsWith(`${daemon.slice(0, 15)} `))
      .map((line) => line.at(-1))
    if (states.some((processState) => processState === 'T' || processState === 't')) {
      return `${daemon} is frozen`
    }
    if (states.every((processState) => processState === 'Z')) return `${daemon} is not running`
  }

  return undefined
}

export const facts: VipFactsCollector = {
  script: 'virtual-ip/pacemaker/facts.sh',
  parameters: ({ observed }) => ({
    units: [names.corosyncUnit, names.pacemakerUnit, ...(observed ? [] : files.helpers)].join(' '),
    seconds: waitsMs / 1000,
  }),
  waitsMs,
  parse: (lines, { cluster, machine }) => {
    if (lines('service').length === 0) return {}

    const vote = parseVote(lines)
    const isResponsive = ['status', 'constraints', 'controller'].every(
      (query) => getExitCode(lines, query) === '0',
    )

    const status = {
      xml: [...lines('status'), ...lines('constraints')].join('\n'),
      cluster,
      machine,
    }

    const restrictions = isResponsive ? listPacemakerRestrictions(status) : undefined
    // The first reason why this balancer cannot take the virtual IP, or `ready`.
    const standby =
      describeStoppedDaemon(lines) ??
      vote.error ??
      (vote.quorate ? undefined : 'Corosync has no quorum') ??
      (isResponsive ? undefined : 'Pacemaker does not respond') ??
      restrictions?.find(({ blocks }) => blocks)?.what ??
      findPacemakerObstacle(status) ??
      'ready'

    return {
      standby,
      vote,
      ...(restrictions ? { restrictions } : {}),
      ...(getExitCode(lines, 'cmap') === '0' ? { encrypted: isEncrypted(lines) } : {}),
    }
  },
  ready: 'virtual-ip/pacemaker/ready.sh',
  startup: {
    files: [
      names.corosyncConfigPath,
      names.corosyncKeyPath,
      names.settingsPath,
      names.turnAgentPath,
      names.quorumWatchScript,
      names.proxyWatchScript,
    ],
    validator: 'corosync -t',
  },
}
