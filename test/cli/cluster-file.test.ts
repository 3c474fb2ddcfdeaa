import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { parseMachinesAndFile } from '../../src/cli/cluster-file.js'

const cwd = mkdtempSync(join(tmpdir(), 'quorate-arguments-'))
afterAll(() => rmSync(cwd, { recursive: true }))
writeFileSync(join(cwd, 'prod.conf'), 'apiVersion: quorate.dev/v1alpha1\n')
writeFileSync(join(cwd, 'w-3'), 'notes about a machine\n')

const parse = (args: string[], flags = {}) =>
  parseMachinesAndFile({ args, flags }, { cwd, env: { QUORATE_FILE: 'usual.yaml' } }, 'machine add')

it.each(['prod.yaml', 'prod.yml', 'PROD.YAML', 'prod.json', 'clusters/prod', 'prod.conf'])(
  '%s is the file, in any position',
  (file) => {
    expect(parse(['w-3', file])).toEqual({ machines: ['w-3'], file })
    expect(parse([file, 'w-3'])).toEqual({ machines: ['w-3'], file })
  },
)

it.each(['w-3', 'w-3.corp.example', 'w-3=10.0.0.3/24'])('%s is a machine', (machine) => {
  expect(parse(['w-2', machine])).toEqual({ machines: ['w-2', machine], file: 'usual.yaml' })
})

it.each([
  [['prod.yml'], {}, 'machine is missing'],
  [['w-3', 'a.yaml', 'b.yaml'], {}, 'a.yaml and b.yaml are two cluster files; name one'],
  [['w-3', 'a.yaml'], { file: 'b.yaml' }, 'a.yaml and b.yaml are two cluster files; name one'],
])('%j with %j is refused', (args, flags, message) => {
  const problem = expect.objectContaining({ data: expect.objectContaining({ what: message }) })
  expect(() => parse(args, flags)).toThrow(expect.objectContaining({ problem }))
})
