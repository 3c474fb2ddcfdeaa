import { yesFlag } from '../ask-name.js'
import { fileArgument } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { kubeconfigFlags } from '../kubeconfig-flags.js'
import { outputFlag } from '../output/format.js'
import { powerFlags, withPowerFlags } from '../power-flags.js'
import { probeFlag } from '../probe-flag.js'

export const drill = defineCommand({
  path: 'drill',
  summary: 'Inject faults into a running cluster and measure the outage',
  about:
    'Injects one fault at a time, for example on the current etcd leader or on the machine with the virtual IP, reverts it, and waits until all checks pass again. Meanwhile it measures client requests and writes data. At the end, every acknowledged write must exist on every API server and etcd member. A timer on the machine reverts each fault even if quorate is killed. On existing hosts, it first shows what it will do and asks. It leaves out the faults that the cluster cannot survive, that harm applications, or that may need a repair by hand, unless --only names them.\nWith --power-off and --power-on, it also turns hosts off; no timer reverts that. With --kubeconfig, it runs these power faults on any cluster, and in a terminal without the two commands, it asks you to pull the plug.',
  arguments: [fileArgument],
  flags: [
    { flags: '--list', about: 'List the faults and the predicted outage of each; inject nothing' },
    { flags: '--dry-run', about: 'Like --list, but fail if the drill would be refused' },
    {
      flags: '--quick',
      about:
        'Only a few faults of each kind, and with --probe the loss of a node with a replica; takes some minutes',
    },
    {
      flags: '--only <faults>',
      about:
        'Only these faults or categories (process, network, machine, storage, overload), comma-separated; control experiments always run',
    },
    probeFlag,
    ...kubeconfigFlags,
    ...powerFlags,
    {
      flags: '--probe-image <image>',
      about:
        'With --kubeconfig: image with perl for the pods that probe Services; default debian:13-slim',
    },
    {
      flags: '--max-api-outage <seconds>',
      about:
        'An API outage of this length fails; default 15 for a cluster that quorate has not built',
      kind: 'seconds',
    },
    {
      flags: '--max-application-outage <seconds>',
      about:
        'A longer outage of a probed application fails; default: the time that Kubernetes needs, with --kubeconfig 60, or 82 if a control plane is lost',
      kind: 'seconds',
    },
    { flags: '--zone <name>', about: 'Limit faults of whole zones to this zone' },
    { flags: '--repeat <count>', about: 'Repeat each fault this many times', kind: 'count' },
    {
      flags: '--seed <number>',
      about: 'Seed for random choices, to repeat the same drill',
      kind: 'count',
    },
    {
      flags: '--out <directory>',
      about: 'Run directory; default: a new one in the state directory, which `quorate down` keeps',
    },
    { flags: '--compare <directory>', about: 'Run directory of an earlier drill to compare with' },
    yesFlag,
    {
      flags: '--lose-quorum',
      about:
        'On hosts, also run the control experiment that stops all writes of the cluster for ten seconds, and take away machines that the API cannot spare',
    },
    {
      flags: '--force-unhealthy',
      about: 'Start even if checks fail; on hosts, without the faults that need what has failed',
    },
    outputFlag(
      ['text', 'wide', 'json', 'yaml', 'events'],
      'The verdict, every fault, the report as data, or print events as JSON lines',
    ),
  ],
  examples: [
    { run: 'quorate drill --list', comment: 'faults and predicted outages' },
    { run: 'quorate drill --quick', comment: 'a few faults of each kind' },
    {
      run: 'quorate drill --quick --probe http://web.default.svc/',
      comment: 'also measure the Service web',
    },
    { run: 'quorate drill', comment: 'all faults, with an HTML report' },
    {
      run: 'quorate drill --only etcd-leader-kill,holder-power --repeat 5',
      comment: 'repeat two faults',
    },
    { run: 'quorate drill prod.yaml --only process --yes prod', comment: 'on existing hosts' },
    {
      run: 'quorate drill --kubeconfig admin.conf --power-off ./off.sh --power-on ./on.sh',
      comment: 'any cluster',
    },
  ],
  changes:
    'Injects one fault at a time and reverts it. Records everything in the run directory. Creates a namespace quorate-drill-... in the cluster and deletes it. On the machine of a fault, creates a directory and systemd units for the revert, and removes them.',
  exits: [0, 1, 2, 4, 5, 130],
  run: async (input, context) => {
    const { runDrillCommand } = await import('../run-drill.js')
    return withPowerFlags('drill', input, context, (commands) =>
      runDrillCommand(input, context, commands),
    )
  },
})
