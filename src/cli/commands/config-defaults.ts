import { resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const configDefaults = defineCommand({
  path: 'config defaults',
  summary: 'Print a cluster file with all default values',
  about: 'Shows the value that quorate uses for every field that the file does not set.',
  arguments: [
    {
      name: 'file',
      about: 'Cluster file; without one: $QUORATE_FILE, ./cluster.yaml, the built-in cluster',
      completes: 'file',
    },
  ],
  examples: [
    { run: 'quorate config defaults prod.yaml', comment: 'the effective configuration' },
    { run: 'quorate config defaults', comment: 'the built-in cluster of quorate up' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const config = await context.load.config()
    context.out.write(await config.defaults(resolveClusterFile(input.args[0], context)))
    return 0
  },
})
