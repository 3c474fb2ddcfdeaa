import type { VoteFacts } from '../../model/observed.js'
import type { Facts, Lines } from '../facts.js'
import { files } from './files.js'
import * as names from './names.js'
import { obstacleIn, restrictionsIn } from './status.js'

const waitsMs = 2000

/** The kernel's names of the processes. */
const daemons = [
  'corosync',
  'pacemakerd',
  ...['based', 'fenced', 'execd', 'attrd', 'schedulerd', 'controld'].map(
    (one) => `pacemaker-${one}`,
  ),
]

const statusOf = (lines: Lines, question: string): string | undefined =>
  lines('asked')
    .find((line) => line.startsWith(`${question} `))
    ?.split(' ')[1]

/**
 * From `corosync-quorumtool -s`, which exits with 2 without a quorum, and from `corosync-cmapctl`.
 */
const voteIn = (lines: Lines): VoteFacts => {
  const text = lines('quorum').join('\n')
  const quorate = /^Quorate: +(Yes|No)/m.exec(text)?.[1]
  if (!quorate || !['0', '2'].includes(statusOf(lines, 'quorum') ?? '')) {
    return { quorate: false, error: 'Corosync does not answer' }
  }

  const seen = [...text.matchAll(/^\d+ +\d+ +(?:\S+ +)??(\S+)(?: \(local\))?$/gm)].map(
    ([, name = '']) => name,
  )
  const members = lines('cmap').flatMap(
    (line) => /^nodelist\.node\.\d+\.name \(str\) = (.+)$/.exec(line)?.[1] ?? [],
  )
  const expected = Number(/^Expected votes: +(\d+)/m.exec(text)?.[1] ?? 0)

  return {
    quorate: quorate === 'Yes',
    seen,
    expected,
    ...(statusOf(lines, 'cmap') === '0' ? { members } : {}),
  }
}

/** Without these keys, Corosync uses `none`. */
const isEncrypted = (lines: Lines): boolean =>
  ['cipher', 'hash'].every((key) =>
    lines('cmap').some(
      (line) => line.startsWith(`totem.crypto_${key} `) && !line.endsWith('= none'),
    ),
  )

const stoppedProgram = (lines: Lines): string | undefined => {
  const [unit, state] =
    lines('service')
      .map((line) => line.split(' '))
      .find(([, state]) => state !== 'active' && state !== 'reloading') ?? []
  if (unit) return `${unit.replace(/\.service$/, '')} is ${state ?? 'unknown'}`

  for (const daemon of daemons) {
    const states = lines('daemon').flatMap((line) =>
      line.startsWith(`${daemon.slice(0, 15)} `) ? [line.at(-1)] : [],
    )
    if (states.some((candidate) => candidate === 'T' || candidate === 't')) {
      return `${daemon} is frozen`
    }
    if (states.every((one) => one === 'Z')) return `${daemon} is not running`
  }

  return undefined
}

export const facts: Facts = {
  script: 'virtual-ip/pacemaker/facts.sh',
  parameters: ({ observed }) => ({
    units: [names.corosyncUnit, names.pacemakerUnit, ...(observed ? [] : files.helpers)].join(' '),
    seconds: waitsMs / 1000,
  }),
  waitsMs,
  parse: (lines, { cluster, machine }) => {
    if (lines('service').length === 0) return {}

    const vote = voteIn(lines)
    const responses = ['status', 'constraints', 'controller'].every(
      (question) => statusOf(lines, question) === '0',
    )

    const status = {
      xml: [...lines('status'), ...lines('constraints')].join('\n'),
      cluster,
      machine,
    }

    const restrictions = responses ? restrictionsIn(status) : undefined
    const standby =
      stoppedProgram(lines) ??
      vote.error ??
      (vote.quorate ? undefined : 'Corosync has no quorum') ??
      (responses ? undefined : 'Pacemaker does not answer') ??
      restrictions?.find(({ blocks }) => blocks)?.what ??
      obstacleIn(status) ??
      'ready'

    return {
      standby,
      vote,
      ...(restrictions ? { restrictions } : {}),
      ...(statusOf(lines, 'cmap') === '0' ? { encrypted: isEncrypted(lines) } : {}),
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
