import { dryRunFlag, parseGoneFlag } from '../apply-result.js'
import { promptForClusterName, yesFlag } from '../ask-name.js'
import { requireClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { formatElapsed } from '../duration.js'
import { outputFlag, printStructured } from '../output/format.js'

export const leave = defineCommand({
  path: 'leave',
  summary: 'Remove a cluster from existing hosts and restore them',
  about:
    'Deletes the cluster with its objects, keys and binaries from the hosts in the file. Restores their previous configuration files, binaries and services. Keeps the data of volumes, and your own files, packages and firewall rules. If a host does not respond, run the command again later, or name it with --gone. For lab machines, use quorate down.',
  arguments: [
    {
      name: 'file',
      about:
        'Cluster file, or the name of a cluster; without one: $QUORATE_FILE, then ./cluster.yaml',
      completes: 'file',
    },
  ],
  flags: [
    outputFlag(
      ['text', 'json', 'yaml', 'events'],
      'What was removed, or print events as JSON lines',
    ),
    {
      flags: '--gone <machines>',
      about:
        'Hosts that will never start again, comma-separated; they are skipped if they do not respond',
    },
    yesFlag,
    dryRunFlag,
  ],
  examples: [
    { run: 'quorate leave prod.yaml', comment: 'asks for the name of the cluster' },
    { run: 'quorate leave prod.yaml --yes prod', comment: 'in a script' },
    { run: 'quorate leave prod.yaml --gone cp-3', comment: 'the host of cp-3 no longer exists' },
  ],
  changes:
    'Deletes the cluster with all its objects. You can restore it only from a backup. The data of volumes stays.',
  exits: [0, 1, 2, 5, 130],
  run: async (input, context) => {
    const file = requireClusterFile(input.args[0], context, 'leave')
    const [{ withProgress }, operations, { formatTable }, { isDefaultBackupFolder }] =
      await Promise.all([
        import('../progress/stream.js'),
        context.load.operations(),
        import('../output/table.js'),
        import('../../config/backup.js'),
      ])

    const { output } = input.flags
    const goneMachines = parseGoneFlag(input)
    const { cluster, hosts } = await operations.planLeave(file, {
      emit: () => {},
      signal: context.signal,
    })
    const hostsTable = formatTable(
      ['MACHINE', 'ADDRESS', 'STATUS'],
      hosts.map((host) => [host.machine, host.address, host.status]),
    )

    const containerRestarts = hosts
      .filter((host) => host.restarts > 0)
      .map((host) => `${host.restarts} on ${host.machine}`)

    const localVolumes = hosts.flatMap(({ machine, volumes }) =>
      volumes.map((path) => `  ${machine}:${path}`),
    )

    const warning = [
      hostsTable,
      `This deletes the cluster ${cluster.name} with all its objects from its members.`,
      'It also deletes its keys on this computer, and the backups that quorate saved there before changes.',
      ...(cluster.backup && isDefaultBackupFolder(cluster.backup.folder)
        ? [
            `The backups in ${cluster.backup.folder} are deleted too. To keep one: quorate backup create ${cluster.name}`,
          ]
        : []),
      'The data of persistent volumes and of hostPath volumes stays where it is, on hosts and on external storage.',
      ...(localVolumes.length > 0 ? ['These local volumes stay:', ...localVolumes] : []),
      ...(containerRestarts.length > 0
        ? [
            `Docker containers restart, because your containerd cannot take them over: ${containerRestarts.join(', ')}.`,
          ]
        : []),
    ]

    const confirmation = await promptForClusterName(warning, input, context)
    const result = await withProgress('leave', context, output, (run) =>
      operations.leave(file, {
        ...run,
        signal: context.signal,
        gone: goneMachines,
        ...(confirmation === undefined ? {} : { confirm: confirmation }),
      }),
    )

    if (output === 'events' || (await printStructured(result, output, context))) return 0

    const text =
      result.removed.length === 0
        ? 'Nothing to remove'
        : `Removed ${cluster.name} from ${result.removed.join(', ')}`
    context.out.write(`${text} (${formatElapsed(result.ms)}).\n`)

    return 0
  },
})
