import { problemError } from '../../model/problem.js'
import { type CommandInput, defineCommand } from '../command.js'
import { type Context, getTerminalSize } from '../context.js'
import { findDefaultKubeconfig } from '../kubeconfig-flags.js'
import { loginFlags, parseLoginFlags } from '../login-flags.js'
import { createNotePrinter } from '../note-printer.js'
import { outputFlag, printStructured } from '../output/format.js'

const findUsageError = (input: CommandInput): string | undefined => {
  const { args, flags } = input
  if (args.length === 0 && flags.ssh) return 'host is missing'
  if (args.length === 0 && !flags.kubeconfig) {
    return flags.diff || flags.kubeconfig === ''
      ? 'path is missing'
      : 'path is missing, and neither KUBECONFIG nor ~/.kube/config leads to a kubeconfig'
  }
  if (args.length > 0 && flags.kubeconfig && !flags.ssh) {
    return '--kubeconfig inspects a live cluster, so it takes no paths'
  }
  if (flags.diff && (flags.ssh || flags.kubeconfig)) {
    return '--diff needs files, so copy those of each host into a directory'
  }
  if (flags.diff && flags.output === 'sarif') return '--diff cannot be printed as SARIF'
  if (flags.context && !flags.kubeconfig) return '--context needs --kubeconfig'
  if (flags.topologyKey !== undefined) {
    if (!flags.ssh && !flags.kubeconfig) return '--topology-key needs --kubeconfig or --ssh'
    if (flags.output === 'sarif') return '--topology-key has no effect on SARIF'
    if (flags.topologyKey === '') return '--topology-key needs the key of a node label'
  }
  if (!flags.ssh && Object.keys(parseLoginFlags(input)).length > 0) {
    return '--identity, --known-hosts and --jump need --ssh'
  }

  return undefined
}

/** Without a path, a host or a kubeconfig, doctor inspects the cluster that kubectl would use. */
const withDefaultKubeconfig = (input: CommandInput, context: Context): CommandInput => {
  const { args, flags } = input
  if (args.length > 0 || flags.ssh || flags.diff || flags.kubeconfig !== undefined) return input

  const kubeconfig = findDefaultKubeconfig(context)
  return kubeconfig ? { ...input, flags: { ...flags, kubeconfig } } : input
}

export const doctor = defineCommand({
  path: 'doctor',
  summary: 'Find what makes any cluster highly available in name only',
  about: `Reads the configuration of haproxy, nginx, keepalived, Corosync, Pacemaker, etcd and kubeadm, systemd units, static pod manifests and kubeconfigs, also in templates, scripts, ConfigMaps and Markdown. With an Ansible inventory, or a directory for each host, it also compares the hosts. It runs nothing of a repository. Needs no root and no cluster file. With --ssh or --kubeconfig, inspects a live cluster and changes nothing on it. Without arguments, that is the cluster of KUBECONFIG or ~/.kube/config, as in kubectl.
Each finding has its consequence and the corrected lines. It is an error if a component cannot start, if one failure stops the API or DNS for 15 s or more, if normal use is cut off, or if data is open to the network. Passwords are never printed.
For a live cluster, it also predicts which workloads go down if a node or a zone fails, and whether they return. That never changes the exit status. The report has the worst first; --verbose adds what does not fit on one screen.`,
  arguments: [
    {
      name: 'path',
      about: 'Files and directories; with --ssh, hosts: USER@HOST, with :PORT when it is not 22',
      variadic: true,
      completes: 'file',
    },
  ],
  flags: [
    {
      flags: '--ssh',
      about: 'Inspect a live cluster over SSH. One host is enough: doctor finds the others',
    },
    {
      flags: '--kubeconfig <file>',
      about: 'Inspect a live cluster through its API; also a list: A:B',
    },
    { flags: '--context <name>', about: 'Context of that kubeconfig; by default the current one' },
    ...loginFlags,
    {
      flags: '--topology-key <label>',
      about: 'Predict the failure of all nodes with the same value of this label, such as a rack',
    },
    {
      flags: '--ignore <rule>',
      about: 'Silence RULE or COMPONENT/*; with @HOST or @FILE only there. Can be repeated',
      kind: 'list',
    },
    {
      flags: '--api-backend <name>',
      about:
        'A backend or upstream that serves the Kubernetes API, if doctor does not recognise it. Can be repeated',
      kind: 'list',
    },
    {
      flags: '--diff',
      about: 'Print one patch with the corrections that need no test, and list the others',
    },
    {
      flags: '--fail-on <severity>',
      about: 'Exit with 4 from this severity on: warning, error',
      choices: ['warning', 'error'],
      default: 'error',
    },
    outputFlag(['text', 'json', 'yaml', 'sarif']),
  ],
  examples: [
    { run: 'quorate doctor', comment: 'the cluster that kubectl uses' },
    { run: 'quorate doctor /etc/haproxy /etc/keepalived', comment: 'this host' },
    {
      run: 'quorate doctor lb-1 lb-2 cp-1 cp-2 cp-3',
      comment: 'a directory with copies for each host',
    },
    {
      run: 'quorate doctor --ssh admin@10.0.0.21',
      comment: 'a live cluster, with all its machines',
    },
    { run: 'quorate doctor --kubeconfig admin.conf', comment: 'what the API alone shows' },
    {
      run: 'quorate doctor --kubeconfig admin.conf --topology-key example.com/hypervisor',
      comment: 'what goes down with each hypervisor',
    },
    { run: 'quorate doctor . --diff', comment: 'a patch for a repository' },
    {
      run: 'quorate doctor . --ignore etcd/quorum --fail-on warning -o sarif',
      comment: 'in a pipeline',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0, 1, 4, 5],
  run: async (givenInput, context) => {
    const input = withDefaultKubeconfig(givenInput, context)
    const usageError = findUsageError(input)
    if (usageError) {
      throw problemError('invalid-usage', {
        command: 'doctor',
        what: usageError,
        remedy: 'quorate doctor --help',
      })
    }

    // Tests replace the operation for a live cluster, and inspect real files.
    const operationsImport =
      input.flags.ssh || input.flags.kubeconfig
        ? context.load.operations()
        : import('../../operate/commands/doctor.js')
    const [operations, { renderDiagnosis, renderPatchNotes }] = await Promise.all([
      operationsImport,
      import('../draw/diagnosis.js'),
    ])
    const ignore = [input.flags.ignore ?? []].flat().flatMap((value) => String(value).split(','))

    const textFlags = input.flags as Record<string, string | undefined>
    const { kubeconfig, context: kubeContext, topologyKey } = textFlags
    const sources = input.flags.ssh
      ? { paths: [], hosts: input.args, ...parseLoginFlags(input) }
      : { paths: input.args }
    const { output, diff, failOn, apiBackend = [] } = input.flags
    const options = { ignore, diff: diff === true, apiBackends: [apiBackend].flat().map(String) }

    const diagnosis = await operations.doctor({
      ...sources,
      ...options,
      kubeconfig,
      context: kubeContext,
      // SARIF has only findings.
      impact: output !== 'sarif',
      topologyKey,
      cwd: context.cwd,
      emit: createNotePrinter(context, kubeconfig !== givenInput.flags.kubeconfig),
      signal: context.signal,
    })

    if (output === 'sarif') {
      const { toSarif } = await import('../output/sarif.js')
      await printStructured(toSarif(diagnosis, context.cwd), 'json', context)
    } else if (!(await printStructured(diagnosis, output, context))) {
      const columns = Math.min(getTerminalSize(context.out).columns, 120)
      context.out.write(
        diagnosis.patch?.text ??
          renderDiagnosis(diagnosis, context.outPalette, columns, context.verbose),
      )
      if (diagnosis.patch) context.err.write(renderPatchNotes(diagnosis, diagnosis.patch))
    }

    if (!diagnosis.isLive && diagnosis.examined.length + diagnosis.findings.length === 0) {
      throw problemError('doctor-examined-nothing', {})
    }

    const hasFailed = diagnosis.findings.some(
      ({ severity }) => severity === 'error' || failOn === 'warning',
    )
    return hasFailed ? 4 : 0
  },
})
