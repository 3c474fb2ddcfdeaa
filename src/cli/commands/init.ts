import { existsSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { problemError } from '../../model/problem.js'
import { defineCommand } from '../command.js'

export const init = defineCommand({
  path: 'init',
  summary: 'Create a cluster file with comments',
  about:
    'Writes the important fields with comments and spreads the machines across the zones. Prints to standard output unless you pass --file.',
  flags: [
    { flags: '--name <name>', about: 'Name of the cluster', default: 'demo' },
    {
      flags: '--control-planes <count>',
      about: 'Machines with an API server and an etcd member; an odd number',
      kind: 'count',
      default: 3,
    },
    { flags: '--workers <count>', about: 'Machines for your workloads', kind: 'count', default: 2 },
    {
      flags: '--balancers <count>',
      about: 'Separate load balancer machines; 0 runs them on the control planes',
      kind: 'count',
      default: 2,
    },
    {
      flags: '--zones <count>',
      about: 'Failure domains to spread the machines across',
      kind: 'count',
      default: 3,
    },
    {
      flags: '--hosts',
      about: 'For existing hosts: with an SSH login, and the timing profile standard',
    },
    {
      flags: '--profile <profile>',
      about: 'Security profile. The built-in cluster has none',
      choices: ['hardened', 'none'],
      default: 'hardened',
    },
    { flags: '-f, --file <file>', about: 'Write to this file instead of standard output' },
    { flags: '--force', about: 'Replace an existing file' },
  ],
  examples: [
    {
      run: 'quorate init > cluster.yaml',
      comment: 'three control planes, two balancers, two workers',
    },
    {
      run: 'quorate init --hosts --name prod --control-planes 5 --workers 10 --file prod.yaml',
      comment: 'a larger one, on existing hosts',
    },
    {
      run: 'quorate init --balancers 0 --workers 0 --file small.yaml',
      comment: 'three machines with all roles',
    },
  ],
  changes: 'Only the file that --file names.',
  exits: [0],
  run: async (input, context) => {
    const config = await context.load.config()
    const { flags } = input
    const text = config.initText({
      name: String(flags.name),
      controlPlanes: Number(flags.controlPlanes),
      workers: Number(flags.workers),
      balancers: Number(flags.balancers),
      zones: Number(flags.zones),
      hardened: flags.profile !== 'none',
      ...(flags.hosts ? { hosts: true } : {}),
    })

    if (flags.file === undefined) {
      context.out.write(text)
      return 0
    }

    const file = String(flags.file)
    const path = resolve(context.cwd, file)
    if (existsSync(path) && !flags.force) throw problemError('file-exists', { file })

    try {
      writeFileSync(path, text)
    } catch (cause) {
      throw problemError(
        'file-access-failed',
        { file, reason: (cause as Error).message },
        { cause },
      )
    }

    const { formatShellCommand } = await import('../../machine/process.js')
    const next = formatShellCommand(['quorate', 'config', 'validate', file])
    context.err.write(`${file} written. Next: ${next}\n`)
    return 0
  },
})
