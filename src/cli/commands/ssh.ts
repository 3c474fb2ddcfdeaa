import { fileFlag, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const ssh = defineCommand({
  path: 'ssh',
  summary: 'Open a shell on a machine, or run a command',
  about:
    'Uses the same address, key and known_hosts as quorate. Everything after the machine name is the command.',
  arguments: [
    {
      name: 'machine',
      about: 'Name of a machine in the cluster file',
      required: true,
      completes: 'machine',
    },
    { name: 'command', about: 'Command and its arguments; without it, a shell', variadic: true },
  ],
  flags: [{ flags: '-f, --file <file>', about: fileFlag.about }],
  examples: [
    { run: 'quorate ssh cp-1', comment: 'a root shell on cp-1' },
    {
      run: 'quorate ssh cp-1 systemctl status kubelet',
      comment: 'run one command and return its exit status',
    },
    {
      run: 'quorate ssh --file prod.yaml lb-1 journalctl -u keepalived -n 20',
      comment: 'a machine of another cluster',
    },
  ],
  changes: 'Only what your command changes.',
  exits: [0, 1, 5, 130],
  passThrough: true,
  run: async (input, context) => {
    const operations = await context.load.operations()
    const [machine = '', ...rest] = input.args

    // Our hints, like kubectl exec, put `--` before the command. ssh itself would read it as an
    // option.
    const command = rest[0] === '--' ? rest.slice(1) : rest
    const file = resolveClusterFile(input.flags.file as string | undefined, context)
    return operations.ssh(file, machine, command, { emit: () => {}, signal: context.signal })
  },
})
