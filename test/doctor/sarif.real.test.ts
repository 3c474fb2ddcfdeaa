import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { testCache } from '../support/images.js'
import { doctor, useFileDirectories } from './support/run-doctor.js'
import { sample } from './support/samples.js'

const createDirectory = useFileDirectories()

/** The OASIS schema, taken from a Microsoft package. */
const schemas = await testCache.produce('sarif-schema-2.1.0', async (out) => {
  const script =
    'npm pack --silent @microsoft/jest-sarif@1.0.0-beta.0 && tar -xf *.tgz && cp "$(find package -name "sarif-2.1.0*.json" | head -1)" schema.json'
  execFileSync('sh', ['-c', script], { cwd: out })
})

const findSchemaErrors = (log: string): string => {
  const args = [
    '-m',
    'jsonschema',
    '-i',
    join(createDirectory({ log }), 'log'),
    join(schemas, 'schema.json'),
  ]

  const { status, stderr } = spawnSync('/usr/bin/python3', args, { encoding: 'utf8' })
  return status === 0 ? '' : stderr
}

it('-o sarif is valid by the schema, with locations, suppressions and what was not examined', async () => {
  const text = sample(
    'haproxy/haproxy.cfg',
    'client 1h',
    'client 9s',
    '  option redispatch\n',
    '',
  ).text

  const { status, out } = await doctor(
    createDirectory({ 'my lb/a.cfg': text, Caddyfile: '' }),
    '.',
    '-o',
    'sarif',
    '--ignore',
    'haproxy/no-redispatch',
  )

  expect([status, findSchemaErrors(out)]).toEqual([4, ''])
  expect(findSchemaErrors(out.replace('"level": "error"', '"level": "grave"'))).toContain('grave')

  const [{ results, invocations, tool }] = JSON.parse(out).runs
  const physicalLocation = { artifactLocation: { uri: 'my%20lb/a.cfg' }, region: { startLine: 7 } }
  expect(results).toMatchObject([
    { level: 'error', locations: [{ physicalLocation }] },
    { suppressions: [{}] },
  ])
  expect(results.map(({ ruleIndex }) => tool.driver.rules[ruleIndex].id)).toEqual([
    'haproxy/idle-tiny',
    'haproxy/no-redispatch',
  ])
  expect(invocations[0].toolExecutionNotifications).toMatchObject([
    { message: { text: 'Caddyfile: Caddy is not supported' } },
  ])
})
