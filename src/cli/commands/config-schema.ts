import { defineCommand } from '../command.js'

export const configSchema = defineCommand({
  path: 'config schema',
  summary: 'Print the JSON Schema of the cluster file, for editors',
  examples: [
    {
      run: 'quorate config schema > cluster.schema.json',
      comment:
        'name it in the first line of the file: # yaml-language-server: $schema=cluster.schema.json',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (_input, context) => {
    context.out.write(await (await context.load.config()).schema())
    return 0
  },
})
