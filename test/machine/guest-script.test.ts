import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { describeScript, guestScript } from '../../src/machine/guest-script.js'

it('passes every character of a parameter to the shell', () => {
  const odd = `it's "$HOME" \`id\` \\ \n second line`
  const script = guestScript('README.md', { odd })
  const assignments = script.slice(0, script.indexOf('# Programs'))
  expect(execFileSync('sh', ['-c', `${assignments}printf %s "$odd"`], { encoding: 'utf8' })).toBe(
    odd,
  )
})

it('is named by its path in errors, without its parameters', () => {
  expect(
    describeScript(guestScript('install/import-images.sh', { archives: '/a '.repeat(50) })),
  ).toBe('guest/install/import-images.sh')
  expect(describeScript('set -e\nsystemctl start x\n')).toBe('set -e; systemctl start x')
})
