import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { projectOf, testFiles } from '../../scripts/runner/projects.mjs'

const isOnPath = (command: string): boolean =>
  spawnSync('sh', ['-c', 'command -v "$0"', command]).status === 0

it('unit tests find Node, git and the base system, and no other installed command', () => {
  const allowed = ['node', 'git', 'sh', 'cat', 'sed']
  const others = ['perl', 'python3', 'openssl', 'curl', 'ssh', 'go', 'apt-get', 'sudo', 'mount']

  expect([...allowed, ...others].filter(isOnPath)).toEqual(allowed)
})

// CI runs as root with all tools, so such a test would pass there and fail for others.
it.each([
  ['has a condition to be skipped', /\.(skipIf|runIf)\(|context\.skip\(|\(\{ skip \}\)/],
  ['adds a system directory to its PATH', /PATH[:=].*\/usr\/s?bin/],
  ['starts a binary in /usr by its path', /(spawn|execFile|runProcess)(Sync)?\(\[?'\/usr\//],
])('no unit test %s', (_, pattern) => {
  const unitFiles = testFiles().filter((file) => ['unit', 'timed'].includes(projectOf(file)))

  expect(unitFiles.filter((file) => pattern.test(readFileSync(file, 'utf8')))).toEqual([])
})
