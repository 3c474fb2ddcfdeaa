import { supportedVersions } from '../../config/versions.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const bundleVersions = defineCommand({
  path: 'bundle versions',
  summary: 'List the Kubernetes versions that quorate can install',
  about: `A cluster file may name ${supportedVersions} in spec.kubernetesVersion. This lists the pinned versions, whose checksums are part of quorate, and the others that this computer has. STATUS shows whether the bundle of a version is on this computer.`,
  flags: [outputFlag(['table', 'json', 'yaml', 'name'], 'One row per version, or data')],
  examples: [{ run: 'quorate bundle versions', comment: 'before an upgrade' }],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const [bundle, { formatTable }] = await Promise.all([
      context.load.bundle(),
      import('../output/table.js'),
    ])
    const rows = await bundle.versions()
    const { output } = input.flags
    if (await printStructured(rows, output, context)) return 0
    if (output === 'name') {
      for (const { version } of rows) context.out.write(`${version}\n`)
      return 0
    }

    const cells = rows.map((row) => [
      row.version,
      row.present ? 'Present' : 'Missing',
      row.released || '<unknown>',
      row.default ? 'yes' : 'no',
      row.pinned ? 'yes' : 'no',
    ])

    context.out.write(formatTable(['VERSION', 'STATUS', 'RELEASED', 'DEFAULT', 'PINNED'], cells))
    context.err.write(
      `A cluster can run ${supportedVersions}. To get another one: quorate bundle build VERSION\n`,
    )

    return 0
  },
})
