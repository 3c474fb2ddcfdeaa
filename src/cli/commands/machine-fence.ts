import { dryRunFlag } from '../apply-result.js'
import { askName, yesFlag } from '../ask-name.js'
import { clusterFile, fileArgument, machineArgument } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

const warning = (machine: string): string[] => [
  `Continue only if ${machine} is powered off. quorate can see that it does not answer, but not why.`,
  'If it still runs, its pods and their replacements write to the same volumes.',
]

export const machineFence = defineCommand({
  path: 'machine fence',
  summary: 'Release the pods and volumes of a dead machine',
  about:
    'Pods of StatefulSets and their volumes stay on a node that does not report. This command makes sure that the machine is off: it powers off a lab machine; a host must not answer, and you confirm that it is off. Then it sets the taint node.kubernetes.io/out-of-service, and waits until the pods are gone and the volumes are detached. Refuses a machine whose kubelet reports.',
  arguments: [machineArgument, fileArgument],
  flags: [
    yesFlag,
    outputFlag(
      ['text', 'json', 'yaml', 'events'],
      'The pods and volumes that were released, or print events as JSON lines',
    ),
    dryRunFlag,
  ],
  examples: [
    {
      run: 'quorate machine fence w-2',
      why: 'w-2 is dead, and its database does not start elsewhere',
    },
    { run: 'quorate machine uncordon w-2', why: 'after w-2 has returned' },
  ],
  changes:
    'Deletes the pods of the machine and detaches their volumes. It accepts no pods until quorate machine uncordon, up or apply.',
  exits: [0, 1, 2, 5, 130],
  run: async (given, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const [machine = ''] = given.args
    const { output, yes } = given.flags
    const file = clusterFile(given.args[1], context)

    // This must happen before the progress view uses the terminal.
    const asks = !(await operations.canPowerOff(file, machine))
    const typed = asks ? await askName(warning(machine), given, context) : yes?.toString()
    const released = await withProgress('machine fence', context, output, (run) =>
      operations.fenceMachine(file, machine, typed, { ...run, signal: context.signal }),
    )
    if ((await printStructured(released, output, context)) || output === 'events') return 0

    const lines = [
      `${machine} is fenced. Released pods: ${released.pods.join(', ') || 'none'}. Detached volumes: ${released.volumes.join(', ') || 'none'}`,
      ...released.waiting.map(
        (pod) => `${pod} cannot start elsewhere, because its volume is on ${machine}`,
      ),
      ...(released.returning ?? []).map(
        (pod) =>
          `${pod} tolerates all taints of ${machine}, so its successor can be placed there again and stay Pending. Narrow its tolerations, or run: quorate machine remove ${machine}`,
      ),
      `When it runs again: quorate machine uncordon ${machine}`,
    ]

    context.out.write(`${lines.join('\n')}\n`)
    return 0
  },
})
