import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const version = defineCommand({
  path: 'version',
  summary: 'Print the version of quorate',
  flags: [outputFlag(['text', 'json', 'yaml'], 'The version')],
  examples: [
    { run: 'quorate version', comment: 'one line' },
    { run: 'quorate version -o json', comment: 'with Node version and platform' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const { packageVersion } = await import('../../package.js')
    const versions = {
      quorate: packageVersion,
      node: process.versions.node,
      platform: `${process.platform}/${process.arch}`,
    }
    if (!(await printStructured(versions, input.flags.output, context))) {
      context.out.write(`quorate ${packageVersion}\n`)
    }

    return 0
  },
})
