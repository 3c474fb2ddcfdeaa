import { problemError } from '../../model/problem.js'
import { type CommandInput, defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { loginFlags, parseLoginFlags } from '../login-flags.js'
import { outputFlag, printStructured } from '../output/format.js'

const usageError = (reason: string): Error =>
  problemError('invalid-usage', { command: 'adopt', what: reason, remedy: 'quorate adopt --help' })

/** Runs `adopt --observe`: registers a kubeadm cluster locally without changing it. */
const startObserving = async (input: CommandInput, context: Context): Promise<number> => {
  const [{ withProgress }, { renderObservedCluster }, { formatShellCommand }, operations] =
    await Promise.all([
      import('../progress/stream.js'),
      import('../draw/observed-cluster.js'),
      import('../../machine/process.js'),
      context.load.operations(),
    ])

  const { output, name, identity, knownHosts, jump } = input.flags
  const request = {
    hosts: input.args,
    ...parseLoginFlags(input),
    ...(typeof name === 'string' ? { name } : {}),
  }

  const result = await withProgress('adopt', context, output, (run) =>
    operations.observe({ ...request, ...run, signal: context.signal }),
  )

  // The output suggests a doctor command, which needs the same SSH flags.
  const flags = Object.entries({
    '--identity': identity,
    '--known-hosts': knownHosts,
    '--jump': jump,
  })

  const loginArguments = flags
    .map(([flag, value]) => (value ? ` ${formatShellCommand([flag, String(value)])}` : ''))
    .join('')
  if (!(await printStructured(result, output, context))) {
    context.out.write(renderObservedCluster(result, loginArguments))
  }

  return 0
}

/** Runs `adopt --forget`: deletes the local record and credentials of an observed cluster. */
const stopObserving = async (
  { args: [name = '', extraArgument], flags }: CommandInput,
  context: Context,
): Promise<number> => {
  if (extraArgument !== undefined || flags.observe) {
    throw usageError('--forget takes only the name of one cluster')
  }

  const [{ withProgress }, operations] = await Promise.all([
    import('../progress/stream.js'),
    context.load.operations(),
  ])
  const result = await withProgress('adopt', context, flags.output, (run) =>
    operations.forget(name, { ...run, signal: context.signal }),
  )
  if (!(await printStructured(result, flags.output, context))) {
    context.out.write(
      `This computer has forgotten ${name} and its credentials. Nothing was changed on the cluster.\n`,
    )
  }

  return 0
}

export const adopt = defineCommand({
  path: 'adopt',
  summary: 'Operate a cluster that kubeadm or another computer has built',
  about:
    'Copies what this computer needs to operate a cluster from a control plane, over SSH: the certificate authorities and the last applied cluster file. Writes the file to the current directory and never replaces an existing one.\nFor a cluster that kubeadm has built, writes a cluster file with all its settings, or names those that a file cannot express. quorate apply then takes the cluster over.\nWith --observe, finds a kubeadm cluster from any of its machines and installs nothing. Then status, check, backup, drill, kubectl and ssh work with its name.',
  arguments: [
    {
      name: 'host',
      about:
        'A control plane: USER@HOST, with :PORT when it is not 22. For a kubeadm cluster, also its load balancers',
      required: true,
      variadic: true,
    },
  ],
  flags: [
    outputFlag(['text', 'json', 'yaml'], 'The copied files'),
    {
      flags: '--observe',
      about:
        'Only observe a cluster that kubeadm has built; run it again after the cluster has changed',
    },
    {
      flags: '--name <name>',
      about: "Name of the cluster on this computer; by default kubeadm's clusterName",
    },
    {
      flags: '--forget',
      about: 'Remove the observed cluster with this name, and its credentials, from this computer',
    },
    {
      flags: '--keep-balancers',
      about: 'Take over a kubeadm cluster without its load balancers, which stay as they are',
    },
    ...loginFlags,
  ],
  examples: [
    {
      run: 'quorate adopt root@10.0.0.21',
      comment: 'on the computer of a second operator, or after the first one was lost',
    },
    {
      run: 'quorate adopt root@10.0.0.21 root@10.0.0.11 root@10.0.0.12 --name shop',
      comment: 'take over a kubeadm cluster with two load balancers',
    },
    {
      run: 'quorate adopt --observe admin@10.0.0.21 --name shop',
      comment: 'check, back up and drill a kubeadm cluster as it is',
    },
    { run: 'quorate adopt --forget shop', comment: 'stop observing it' },
  ],
  changes:
    'Nothing on the cluster. Writes keys to the state directory and the cluster file to the current directory.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    if (input.flags.keepBalancers && (input.flags.observe || input.flags.forget)) {
      throw usageError('--keep-balancers is only for a takeover')
    }
    if (input.flags.forget) return stopObserving(input, context)
    if (input.flags.observe) return startObserving(input, context)

    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const { output, name, keepBalancers } = input.flags
    const [host = '', ...furtherHosts] = input.args

    const request = {
      host,
      furtherHosts,
      keepBalancers: keepBalancers === true,
      ...parseLoginFlags(input),
      ...(typeof name === 'string' ? { name } : {}),
    }

    const result = await withProgress('adopt', context, output, (run) =>
      operations.adopt({ ...request, ...run, signal: context.signal }),
    )
    if (await printStructured(result, output, context)) return 0

    const { cluster, file, by, at, generation, takeover } = result
    if (takeover) {
      const { renderTakeover } = await import('../draw/takeover.js')
      context.out.write(renderTakeover(cluster, file, takeover.notes))
      return 0
    }

    context.out.write(
      `This computer can operate ${cluster.name} now. Its file is ${file}: change ${generation}, applied by ${by} on ${at.slice(0, 10)}.\n\nNext\n  quorate check ${file}\n  quorate plan ${file}\n`,
    )
    return 0
  },
})
