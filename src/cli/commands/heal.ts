import { dryRunFlag } from '../apply-result.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { kubeconfigFlags, parseKubeconfigFlags } from '../kubeconfig-flags.js'
import { outputFlag, printStructured } from '../output/format.js'
import { powerFlags, withPowerFlags } from '../power-flags.js'

export const heal = defineCommand({
  path: 'heal',
  summary: 'Revert faults that an interrupted drill left behind',
  about:
    'A timer on the machine reverts a fault, even if quorate is killed. This command does not wait for the timers: it looks for active faults on all machines and reverts them now. No timer restores the power of a host, so it names those that a drill from this computer has left off, and runs --power-on for them. It also deletes the Kubernetes namespaces that killed commands on this computer used for their measurements. It is safe to run at any time.',
  arguments: [fileArgument],
  flags: [
    ...kubeconfigFlags,
    ...powerFlags,
    outputFlag(['text', 'json', 'yaml'], 'What was found'),
    dryRunFlag,
  ],
  examples: [
    { run: 'quorate heal', comment: 'after an interrupted drill' },
    { run: 'quorate heal prod.yaml && quorate check prod.yaml', comment: 'then check the cluster' },
    {
      run: 'quorate heal --kubeconfig admin.conf --power-on ./on.sh',
      comment: 'turn on what is still off',
    },
  ],
  changes:
    'Removes processes, firewall rules, mounts, timers and namespaces of a drill; starts and resumes lab machines; turns hosts on.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations, { stdoutStyle }, { formatTable }] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
      import('../draw/stdout-style.js'),
      import('../output/table.js'),
    ])

    const source = parseKubeconfigFlags(input, 'heal')
    const file = resolveClusterFile(input.args[0], context)
    const { output } = input.flags

    const { cluster, healed } = await withPowerFlags('heal', input, context, (powerSwitch) =>
      withProgress('heal', context, output, (run) => {
        const options = { ...run, signal: context.signal, powerSwitch }
        return source ? operations.healKubeconfig(source, options) : operations.heal(file, options)
      }),
    )

    const exitStatus = healed.every((revert) => revert.ok) ? 0 : 1
    if (await printStructured({ cluster: cluster.name, healed }, output, context)) return exitStatus

    const { palette, glyphs } = stdoutStyle(context)
    if (healed.length === 0) {
      const scope = cluster.machines ? `${cluster.machines.length} machines` : cluster.name
      context.out.write(`${palette.green(glyphs.good)} nothing to undo on ${scope}\n`)
      return exitStatus
    }

    const rows = healed.map((revert) => [
      revert.machine,
      revert.ok ? palette.green('undone') : palette.red('FAILED'),
      revert.what,
    ])
    context.out.write(formatTable(['MACHINE', 'RESULT', 'WHAT'], rows))
    if (exitStatus !== 0) {
      context.err.write(
        'Some faults may still be active: run the command again, or check the machine\n',
      )
    }

    return exitStatus
  },
})
