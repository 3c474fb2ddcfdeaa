import { fileFlag, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const kubectl = defineCommand({
  path: 'kubectl',
  summary: 'Run kubectl against the cluster',
  about:
    'Uses the kubectl version of the cluster, or the installed one if this computer does not have it, and also reaches lab machines. Put flags for quorate before the first kubectl argument.',
  arguments: [{ name: 'args', about: 'Arguments for kubectl', variadic: true }],
  flags: [fileFlag],
  examples: [
    { run: 'quorate kubectl get nodes -o wide', comment: 'the nodes' },
    { run: 'quorate kubectl apply -f app.yaml', comment: 'deploy an application' },
    { run: 'quorate kubectl --file prod.yaml get pods -A', comment: 'another cluster' },
  ],
  changes: 'What the kubectl command changes in the cluster.',
  exits: [0, 1, 130],
  passThrough: true,
  passUnknownFlags: true,
  run: async (input, context) => {
    const operations = await context.load.operations()
    const file = resolveClusterFile(input.flags.file as string | undefined, context)
    return operations.kubectl(file, input.args, { emit: () => {}, signal: context.signal })
  },
})
