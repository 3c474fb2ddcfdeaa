import { fillGenericCommands } from '../../model/codes.js'
import type { CodeEntry } from '../../model/problem.js'
import { generatedNote } from './markdown.js'

const sectionTitles: Record<string, string> = {
  Q1: 'Q1: the cluster file',
  Q2: 'Q2: the bundle',
  Q3: 'Q3: machines and the lab',
  Q4: 'Q4: changes, and the command line',
  Q5: 'Q5: health checks',
  Q6: 'Q6: drills',
  Q7: 'Q7: clients and keys',
  Q8: 'Q8: clusters that quorate did not build',
}

const emphasisePlaceholders = (text: string): string =>
  fillGenericCommands(text).replace(/\{(\w+)\}/g, '*$1*')

/** Renders docs/reference/codes.md: every problem that quorate can print. */
export const renderCodesPage = (codes: Readonly<Record<string, CodeEntry>>): string => {
  const entries = Object.entries(codes).sort(([a], [b]) => a.localeCompare(b))
  const lines = [
    '# Problem codes',
    generatedNote,
    'Each problem that quorate prints has a code. `quorate explain CODE` prints the same page in a terminal.',
  ]

  for (const [prefix, title] of Object.entries(sectionTitles)) {
    const sectionEntries = entries.filter(([code]) => code.startsWith(prefix))
    if (sectionEntries.length === 0) continue

    lines.push(`## ${title}`)
    for (const [code, entry] of sectionEntries) {
      lines.push(
        `### ${code}: ${entry.title}`,
        `> ${emphasisePlaceholders(entry.message)}`,
        `**Next.** ${emphasisePlaceholders(entry.remedy)}`,
        ['```text', fillGenericCommands(entry.explain.trim()), '```'].join('\n'),
        `Exit status ${entry.exit}.`,
      )
    }
  }

  return `${lines.join('\n\n')}\n`
}
