import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { packageFile } from '../../../src/package.js'
import { installations, run } from '../../package/support/installations.js'
import { clusters } from '../../support/lab/clusters.js'
import { findLabLeftovers } from '../../support/lab/traces.js'

const name = 't-installed'
const { state, cwd, write } = clusters(name)

const file = write(
  name,
  readFileSync(packageFile('examples/single.yaml'), 'utf8').replace(
    /^ {2}name: .*/m,
    `  name: ${name}`,
  ),
)

const { archive, gitUrl, globally, asDependency } = installations()

it.each([
  ['from npm pack', () => globally(archive(), 'packed')],
  ['from a git URL', () => globally(gitUrl(), 'cloned')],
  ['from a git URL as a dependency', () => asDependency(gitUrl(), 'project')],
])('an installation %s builds a cluster and removes it', (_, install) => {
  const command = install()
  const quorate = (...args: string[]) => run(cwd, [command, ...args], { QUORATE_STATE: state })
  const { checks, alreadyUp } = JSON.parse(quorate('up', file, '-o', 'json'))
  expect(alreadyUp).toBe(false)
  expect([...new Set(checks.map((check) => check.verdict))]).toEqual(['True'])
  expect(quorate('kubectl', '--file', file, 'get', 'nodes', '--no-headers')).toMatch(/^\S+ +Ready /)

  quorate('down', name)
  expect(findLabLeftovers(name, state)).toEqual([])
})
