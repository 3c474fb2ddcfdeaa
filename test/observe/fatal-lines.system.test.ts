import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { guestFile } from '../../src/package.js'
import { lines } from '../steps/diagnosis/support/outputs.js'

const functions = guestFile('observe/fatal-lines.sh')

/** `timeout` would run journalctl, so a function of that name prints the journal instead. */
const readUnit = (journal) =>
  execFileSync('sh', ['-c', `${functions}\ntimeout() { cat; }; unit_lines a.service`], {
    input: journal.map((line, i) => `${1798719400 + i}.5 m ${line}\n`).join(''),
    encoding: 'utf8',
  })

const exited = (status) => [
  `systemd[1]: a.service: Main process exited, code=exited, status=${status}`,
  `systemd[1]: a.service: Failed with result 'exit-code'.`,
]

it.each(['haproxy', 'checkpoint', 'database', 'flag', 'noEtcd', 'toml'])(
  'finds the fatal line among errors, summaries and a stack trace: %s',
  (name) => {
    const log = [
      'E1231 1 a.go:1] failed to watch',
      lines[name],
      'panic: again',
      '\tmain.go:31 error',
      '[ALERT] Fatal errors found',
    ]

    expect(readUnit([...log.map((line) => `a[7]: ${line}`), ...exited('1/FAILURE')])).toBe(
      `exit 1798719406 1/FAILURE fatal ${lines[name]}\n`,
    )
  },
)

it('gives no reason for a process that was killed', () => {
  expect(readUnit([`a[7]: ${lines.haproxy}`, ...exited('9/KILL')])).toBe(
    'exit 1798719402 9/KILL error \n',
  )
})

it('does not count a start that systemd refused', () => {
  const refusal = ['systemd[1]: a.service: Start request repeated too quickly.', exited('')[1]]

  expect(readUnit([`a[7]: ${lines.toml}`, ...exited('1/FAILURE'), ...refusal])).toBe(
    `exit 1798719402 1/FAILURE fatal ${lines.toml}\n`,
  )
})
