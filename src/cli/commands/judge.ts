import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const judge = defineCommand({
  path: 'judge',
  summary: 'Evaluate a recorded drill again',
  about:
    'Reads the records of a drill and calculates all verdicts again: lost writes, stale reads, and the outage of each kind of client. Needs no cluster.',
  arguments: [
    {
      name: 'directory',
      about: 'Run directory that quorate drill printed',
      required: true,
      completes: 'file',
    },
  ],
  flags: [
    outputFlag(
      ['text', 'wide', 'json', 'yaml', 'junit', 'markdown'],
      'The verdict, with reasons, or a report',
    ),
    { flags: '--write', about: 'Write report.html, report.md, junit.xml and report.json again' },
    { flags: '--compare <directory>', about: 'Run directory of another drill to compare with' },
  ],
  examples: [
    { run: 'quorate judge ./drill-1', comment: 'show the verdicts' },
    { run: 'quorate judge ./drill-2 --compare ./drill-1', comment: 'compare two drills' },
    { run: 'quorate judge ./drill-1 -o junit > junit.xml', comment: 'for continuous integration' },
  ],
  changes: 'Nothing; with --write, the reports in the run directory.',
  exits: [0, 1, 4],
  run: async (input, context) => {
    const [operations, { stdoutStyle }, { renderDrillSummary }] = await Promise.all([
      context.load.operations(),
      import('../draw/stdout-style.js'),
      import('../draw/drill-summary.js'),
    ])

    const { output, write, compare } = input.flags
    const evaluation = await operations.evaluate(input.args[0] ?? '', {
      ...(write ? { write: true } : {}),
      ...(typeof compare === 'string' ? { compare } : {}),
    })
    const { getDrillExitStatus } = await import('../../drill/report/verdict.js')
    const status = evaluation.complete ? getDrillExitStatus(evaluation.report) : 4

    if (output === 'junit') {
      const { renderJunitReport } = await import('../../drill/report/junit.js')
      context.out.write(renderJunitReport(evaluation.report))
    } else if (output === 'markdown') {
      const { renderMarkdownReport } = await import('../../drill/report/markdown.js')
      context.out.write(renderMarkdownReport(evaluation.report))
    } else if (!(await printStructured(evaluation.report, output, context))) {
      context.out.write(
        `${renderDrillSummary(evaluation, stdoutStyle(context), { wide: output === 'wide' }).join('\n')}\n`,
      )
    }

    return status
  },
})
