import { applyFlags, runApplyCommand } from '../apply-result.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const up = defineCommand({
  path: 'up',
  summary: 'Create machines on this computer and build a cluster',
  about:
    'Creates a systemd-nspawn container for each machine in the file, in an isolated network, installs Kubernetes and waits until all checks pass. Run it again to apply changes or to continue after an interruption.',
  arguments: [
    {
      ...fileArgument,
      about:
        'Cluster file; without one: $QUORATE_FILE, then ./cluster.yaml, then the lab demo as it was last applied, or the built-in cluster',
    },
  ],
  flags: applyFlags,
  examples: [
    {
      run: 'quorate up',
      comment: 'three control planes, two balancers, two workers in three zones',
    },
    { run: 'quorate up prod.yaml', comment: 'test your own cluster file on this computer' },
    { run: 'quorate up --output events > events.jsonl', comment: 'print events as JSON lines' },
  ],
  changes:
    'Creates machines, a network namespace and the state of the cluster on this computer. Builds the bundle and installs Debian packages if needed. Requires root.',
  exits: [0, 1, 4, 5, 130],
  run: async (input, context) => {
    const file = resolveClusterFile(input.args[0], context)
    return runApplyCommand('up', file, input, context, (operations, options) =>
      operations.up(file, options),
    )
  },
})
