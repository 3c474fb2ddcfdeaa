import { defineCommand } from '../command.js'
import { formatElapsed } from '../duration.js'
import { outputFlag, printStructured } from '../output/format.js'
import { architectureFlag, parseVersionArgument, versionArgument } from '../version-argument.js'

export const bundleBuild = defineCommand({
  path: 'bundle build',
  summary: 'Build or download all components of a cluster',
  about:
    'Builds the pinned components from Go modules, or downloads the official releases and verifies their checksums. A version that is not pinned is downloaded and compared with its published checksum. That of Kubernetes can also come from a directory. Includes the enforcer of NetworkPolicies. Keeps finished parts, so an interrupted build continues where it stopped.',
  arguments: [versionArgument],
  flags: [
    {
      flags: '--source <kind>',
      about: 'Source of the components: auto, modules (compile with Go), releases (download)',
      choices: ['auto', 'modules', 'releases'],
      default: 'auto',
    },
    architectureFlag,
    {
      flags: '--from <directory>',
      about: 'Take the Kubernetes binaries from this directory, for a version that is not pinned',
    },
    {
      flags: '--with <add-on>',
      about:
        'Include an add-on, another etcd, or the binaries for other kube-proxy modes: metallb, metrics-server, local-path, network-policies, etcd-3.5, etcd-3.7, iptables. NAME=VERSION selects a version of containerd, runc, etcd or coredns. Can be repeated',
      kind: 'list',
      open: true,
      choices: [
        'metallb',
        'metrics-server',
        'local-path',
        'network-policies',
        'etcd-3.5',
        'etcd-3.7',
        'iptables',
      ],
    },
    outputFlag(['text', 'json', 'yaml', 'events'], 'The result'),
  ],
  examples: [
    { run: 'quorate bundle build', comment: 'before the first quorate up' },
    { run: 'quorate bundle build v1.37.4', comment: 'before an upgrade to this version' },
    {
      run: 'quorate bundle build v1.34.3 --from ./kubernetes/bin',
      comment: 'use your own build of Kubernetes',
    },
    {
      run: 'quorate bundle build --arch arm64',
      comment: 'for hosts of another architecture, before an export',
    },
    { run: 'quorate bundle build --source releases', comment: 'download instead of compiling' },
  ],
  changes: 'The cache of this computer, and Debian packages that the build needs. No machine.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, bundle] = await Promise.all([
      import('../progress/stream.js'),
      context.load.bundle(),
    ])

    const { output, from } = input.flags
    const source = input.flags.source as 'auto' | 'modules' | 'releases'
    const version = parseVersionArgument(input.args[0])
    const { parseBundleParts } = await import('../bundle-parts.js')
    const parts = parseBundleParts((input.flags.with as string[] | undefined) ?? [])

    const options = {
      signal: context.signal,
      source,
      ...(version ? { version } : {}),
      ...(input.flags.arch ? { processor: String(input.flags.arch) } : {}),
      ...(input.flags.with ? parts : {}),
      ...(from === undefined ? {} : { folder: String(from) }),
    }

    const result = await withProgress('bundle build', context, output, ({ emit }) =>
      bundle.build({ ...options, emit }),
    )
    if (output === 'events' || (await printStructured(result, output, context))) return 0

    const outcome = result.built === 0 ? 'nothing to do' : `${result.built} built`
    context.out.write(
      `bundle ready: ${result.items.length} parts, ${outcome}, ${formatElapsed(result.ms)}\n`,
    )

    return 0
  },
})
