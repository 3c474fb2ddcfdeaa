import type { Rule } from '../../doctor/analyzer.js'
import { limits } from '../../doctor/limits.js'
import { maxProxyConfigItems } from '../../doctor/proxy/limits.js'
import { generatedNote, markdownTable } from './markdown.js'

const withoutInventory = 'templates are examined without the inventory'

const limitRows = [
  ['Size of a file', `${limits.fileBytes / 2 ** 20} MiB`, 'the file is not examined'],
  ['Length of a line', `${limits.lineCharacters} characters`, 'the file is not examined'],
  ['Nested blocks, includes or here-documents', `${limits.nesting}`, 'the file is not examined'],
  ['Included files of one configuration', `${limits.includes}`, 'the file is not examined'],
  [
    'haproxy sections, lines in a section, directives in an nginx block',
    `${maxProxyConfigItems}`,
    'the file is not examined',
  ],
  ['Wildcards in the name of a file or a host', `${limits.wildcards}`, 'the file is not examined'],
  ['Configurations within one file', `${limits.embedded}`, 'the file is not examined'],
  ['Aliases in a YAML document', `${limits.aliases}`, 'the file is not examined'],
  [
    'Machines that one keepalived.conf names',
    `${limits.keepalivedMachines}`,
    'the others are not examined',
  ],
  ['VRRP instances', `${limits.vrrpInstances}`, 'the others are not examined'],
  [
    'Length of a command line',
    `${limits.commandCharacters} characters`,
    'the command is not examined',
  ],
  ['Ansible inventories', `${limits.inventories}`, 'the others are not examined'],
  ['Hosts of an inventory', `${limits.inventoryHosts}`, withoutInventory],
  ['Steps for the templates of an inventory', `${limits.templateSteps}`, withoutInventory],
  ['Output of a template', `${limits.fileBytes / 2 ** 20} MiB`, withoutInventory],
  ['Time for all playbooks and templates', `${limits.ansibleMs / 1000} s`, withoutInventory],
  ['Nested directories', `${limits.directoryDepth}`, 'the directory is not examined'],
  ['Files and directories', `${limits.entries}`, 'nothing is examined (Q8002)'],
  ['Size of all files', `${limits.totalBytes / 2 ** 20} MiB`, 'nothing is examined (Q8002)'],
]

/** Renders docs/reference/doctor-rules.md: the rules by component, and doctor's input limits. */
export const renderRulesPage = (rules: readonly Rule[]): string => {
  const getComponent = ({ id }: Rule): string => id.split('/')[0] ?? id
  const sections = [...new Set(rules.map(getComponent))].flatMap((component) => [
    `## ${component}`,
    ...rules
      .filter((rule) => getComponent(rule) === component)
      .flatMap(({ id, title, explanation }) => [
        `### ${id}`,
        `${title}.`,
        ['```text', explanation.trim(), '```'].join('\n'),
      ]),
  ])

  return `${[
    '# Rules of doctor',
    generatedNote,
    '`quorate explain RULE` prints the same text in a terminal. [Examine a configuration](../how-to/examine-a-configuration.md) shows how to use doctor.',
    ...sections,
    '## Limits',
    markdownTable(['What', 'At most', 'Beyond that'], limitRows),
  ].join('\n\n')}\n`
}
