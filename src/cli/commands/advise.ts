import { problemError } from '../../model/problem.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

const defaults = { failureInterval: '180d', repairTime: '4h', reboots: 12, rebootTime: '3m' }

const msPerUnit: Readonly<Record<string, number>> = {
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  y: 365.25 * 86_400_000,
}

const parseDurationFlag = (flag: string, text: unknown): number => {
  const [, number, unit = ''] = /^(\d{1,6}(?:\.\d{1,6})?)([smhdy])$/.exec(String(text)) ?? []
  const ms = Number(number) * (msPerUnit[unit] ?? 0)
  if (ms > 0) return ms

  throw problemError('invalid-usage', {
    command: 'advise',
    what: `${flag} takes a duration above 0, not "${text}"`,
    remedy: 'write a number with s, m, h, d or y, such as 90m or 2y',
  })
}

export const advise = defineCommand({
  path: 'advise',
  summary: 'Compare the downtime of one, three and five control planes',
  about:
    'Calculates the expected API downtime per year from your failure and repair times. With a cluster, the length of a failover comes from ' +
    'its last drill; otherwise it is predicted. Needs no cluster and contacts no machine.',
  arguments: [
    {
      name: 'cluster',
      about: 'Name or file of a cluster whose last drill is used',
      completes: 'file',
    },
  ],
  flags: [
    {
      flags: '--failure-interval <duration>',
      about: 'Mean time between the failures of one machine',
      default: defaults.failureInterval,
    },
    {
      flags: '--repair-time <duration>',
      about: 'Time from a failure until the machine is back or restored',
      default: defaults.repairTime,
    },
    {
      flags: '--reboots <count>',
      about: 'Planned reboots of each machine in a year',
      kind: 'count',
      default: defaults.reboots,
    },
    {
      flags: '--reboot-time <duration>',
      about: 'Duration of a planned reboot',
      default: defaults.rebootTime,
    },
    {
      flags: '--allowed-downtime <duration>',
      about:
        'API downtime per year that you accept; names the smallest cluster that stays within it',
    },
    outputFlag(['text', 'json', 'yaml']),
  ],
  examples: [
    { run: 'quorate advise', comment: 'do I need three control planes?' },
    {
      run: 'quorate advise --failure-interval 2y --repair-time 1h --allowed-downtime 2h',
      comment: 'with your own figures',
    },
    { run: 'quorate advise prod', comment: 'with the failover that the last drill measured' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0, 1],
  run: async ({ args, flags }, context) => {
    const assumptions = {
      failureIntervalMs: parseDurationFlag(
        '--failure-interval',
        flags.failureInterval ?? defaults.failureInterval,
      ),
      repairMs: parseDurationFlag('--repair-time', flags.repairTime ?? defaults.repairTime),
      reboots: Number(flags.reboots ?? defaults.reboots),
      rebootMs: parseDurationFlag('--reboot-time', flags.rebootTime ?? defaults.rebootTime),
      ...(flags.allowedDowntime !== undefined && {
        allowedMs: parseDurationFlag('--allowed-downtime', flags.allowedDowntime),
      }),
    }

    const [operations, { renderAdvice }] = await Promise.all([
      context.load.operations(),
      import('../draw/advice.js'),
    ])
    const advice = await operations.advise(args[0], assumptions)
    if (!(await printStructured(advice, flags.output, context))) {
      context.out.write(renderAdvice(advice))
    }

    return 0
  },
})
