import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const bundlePrune = defineCommand({
  path: 'bundle prune',
  summary: 'Delete components of earlier releases that nothing uses',
  about:
    'Each new release of quorate or Kubernetes adds 1 to 3 GiB to the cache of this computer. Keeps the components that this release or a lab uses, and recent ones that a running build may need.',
  flags: [
    { flags: '--dry-run', about: 'Only show how much space they occupy' },
    outputFlag(['text', 'json', 'yaml'], 'The result, with the names of the components'),
  ],
  examples: [
    { run: 'quorate bundle prune --dry-run', comment: 'how much space it would free' },
    { run: 'quorate bundle prune', comment: 'after an update of quorate' },
  ],
  changes: 'The cache of this computer. No cluster.',
  exits: [0, 1],
  run: async (input, context) => {
    const [bundle, { formatMemorySize, plural }] = await Promise.all([
      context.load.bundle(),
      import('../../drill/report/format.js'),
    ])
    const { dryRun, output } = input.flags
    const result = await bundle.prune({ dryRun: dryRun === true })
    if (await printStructured(result, output, context)) return 0

    const summary = `${plural(result.names.length, 'unused component')}, ${formatMemorySize(result.bytes)}`
    if (result.names.length === 0) context.out.write('Every component is used.\n')
    else if (dryRun) context.out.write(`${summary}. To delete them: quorate bundle prune\n`)
    else context.out.write(`Deleted ${summary}.\n`)

    return 0
  },
})
