import { applyFlags, goneFlag, runApplyCommand } from '../apply-result.js'
import { requireClusterFile, requiredFileArgument } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { untestedFlag } from './preflight.js'

export const apply = defineCommand({
  path: 'apply',
  summary: 'Build or update a cluster on existing hosts, over SSH',
  about:
    'Compares the machines with the file and changes only what differs. A lock prevents two changes at the same time. If the command is interrupted, run it again: it continues where it stopped.',
  arguments: [requiredFileArgument],
  flags: [
    ...applyFlags,
    {
      flags: '--remove-machines',
      about: 'Remove the machines of the cluster that are no longer in the file',
    },
    goneFlag,
    untestedFlag,
  ],
  examples: [
    { run: 'quorate apply prod.yaml', comment: 'build or update the cluster' },
    {
      run: 'quorate plan prod.yaml && quorate apply prod.yaml',
      comment: 'review the changes first',
    },
  ],
  changes:
    'Binaries, configuration, certificates and services on the machines in the file. On this computer, only state and journal.',
  exits: [0, 1, 4, 5, 130],
  run: async (input, context) => {
    const file = requireClusterFile(input.args[0], context, 'apply')
    const allowUntestedOs = input.flags.allowUntestedOs === true
    const removeMachines = input.flags.removeMachines === true

    return runApplyCommand('apply', file, input, context, (operations, options) =>
      operations.apply(file, { ...options, allowUntestedOs, removeMachines }),
    )
  },
})
