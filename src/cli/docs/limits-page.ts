import { inputLimits } from '../../base/input-limits.js'
import { formatMebibytes } from '../../base/quantity.js'
import { generatedNote, markdownTable } from './markdown.js'

const formatCount = (count: number): string => count.toLocaleString('en')

/** The type requires a row for each limit. */
const rows: Record<keyof typeof inputLimits, [what: string, format: (limit: number) => string]> = {
  clusterFileBytes: ['A cluster file', formatMebibytes],
  machines: ['Machines of a cluster', formatCount],
  aliases: ['Uses of anchors in a cluster file', formatCount],
  kubeconfigBytes: ['A kubeconfig', formatMebibytes],
  manifestBytes: ['A manifest in `spec.addons`', formatMebibytes],
  credentialBytes: ['A key, a passphrase or the credentials for backups', formatMebibytes],
  backupFileBytes: ['A file in a backup, except the snapshot of etcd', formatMebibytes],
  indexBytes: ['The index of a bundle archive, or the manifest of an image', formatMebibytes],
  responseBytes: ['One response of an API server or of etcd', formatMebibytes],
  listItems: ['Objects in a list from an API server', formatCount],
  listPages: ['Pages of such a list', formatCount],
  listMs: ['Time for such a list', (ms) => `${ms / 60_000} min`],
}

/** Renders docs/reference/input-limits.md. */
export const renderLimitsPage = (): string =>
  `${[
    '# Limits of input',
    generatedNote,
    'quorate refuses an input beyond these limits, and changes nothing. [`doctor` has its own](doctor-rules.md#limits) for the files that it examines.',
    markdownTable(
      ['What', 'At most'],
      Object.entries(rows).map(([name, [what, format]]) => [
        what,
        format(inputLimits[name as keyof typeof inputLimits]),
      ]),
    ),
    'If an API server is busy (status 429), a read waits as long as the server asks, within its own deadline. The clients of a drill do not wait, because they measure.',
  ].join('\n\n')}\n`
