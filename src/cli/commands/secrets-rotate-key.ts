import { applyFlags } from '../apply-result.js'
import { clusterFile, fileArgument } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { duration } from '../duration.js'
import { printStructured } from '../output/format.js'
import { permissionsOf } from '../permission-flags.js'
import type { ApplyOptions } from '../verbs.js'

export const secretsRotateKey = defineCommand({
  path: 'secrets rotate-key',
  summary: 'Replace the key that encrypts Secrets in etcd',
  about:
    'For a cluster with the hardened profile. Restarts the API servers three times, one after another: they get the new key, they write with it, they lose the previous key. Before the last restart, every Secret is written again. Measures the outage for clients. After an interruption, run the command again to continue. Earlier backups contain their own keys and can still be restored.',
  arguments: [fileArgument],
  flags: applyFlags,
  examples: [
    {
      run: 'quorate secrets rotate-key prod.yaml',
      comment: 'regularly, or after the key was exposed',
    },
  ],
  changes:
    'The key on this computer and on the control planes, and the stored form of all Secrets. Their content stays.',
  exits: [0, 1, 2, 4, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const file = clusterFile(input.args[0], context)
    const { output } = input.flags
    const source = input.flags.source as ApplyOptions['source']

    const result = await withProgress('secrets rotate-key', context, output, (run) =>
      operations.rotateKey(file, {
        ...run,
        signal: context.signal,
        source,
        ...permissionsOf(input),
      }),
    )

    const exitStatus = result.checks.every((check) => check.verdict === 'True') ? 0 : 4
    if (output === 'events' || (await printStructured(result, output, context))) return exitStatus

    const [{ clientLines }, { brokenChecks, checksLine }, { stdoutStyle }] = await Promise.all([
      import('../draw/client-figures.js'),
      import('../draw/claims.js'),
      import('../draw/pen.js'),
    ])

    const style = stdoutStyle(context)
    const lines = [
      `${style.palette.green(style.glyphs.good)} all Secrets are encrypted with the key ${result.key} after ${duration(result.ms)}`,
      '',
      ...clientLines(result.clients, style),
      '',
      checksLine(result.checks, style, 'necessary checks'),
      ...brokenChecks(result.checks, style).map((line) => `  ${line}`),
    ]

    context.out.write(`${lines.join('\n')}\n`)
    return exitStatus
  },
})
