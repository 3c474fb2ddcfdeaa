import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { cli } from '../../cli/support/terminal.js'

export const machine = (n: number, rest = 'roles: [control-plane, etcd, balancer]'): string =>
  `{ name: m-${n}, address: 10.99.0.2${n}, ${rest} }`

export const machines = (...extraMachines: string[]): string =>
  `machines: [${[machine(1), machine(2), machine(3), ...extraMachines].join(', ')}]`

/**
 * Runs each `quorate config explain` that a text proposes. Its argument must mean the same in every
 * shell.
 */
export const expectProposalsToRun = async (text: string): Promise<void> => {
  for (const [, field] of text.matchAll(/quorate config explain (?!FIELD)(\S+)/g)) {
    expect(field).toMatch(/^[\w.-]+$/)
    expect(await cli(['config', 'explain', field]), field).toMatchObject({ status: 0, err: '' })
  }
}

/**
 * What `config validate` prints for these lines of spec. The endpoint and the machines are added,
 * unless a line or a comment names them.
 */
export const runConfigValidate = async (spec: string, files: Record<string, string> = {}) => {
  const defaultLines = ['endpoint: { address: 10.99.0.10 }', machines()].filter(
    (line) => !new RegExp(`^#?${line.split(' ')[0]}`, 'm').test(spec),
  )
  const body = [...defaultLines, spec].join('\n').replace(/^/gm, '  ')
  const clusterFile = `apiVersion: quorate.dev/v1alpha1\nkind: Cluster\nmetadata: { name: first }\nspec:\n${body}\n`
  const directory = mkdtempSync(join(tmpdir(), 'quorate-first-'))

  try {
    for (const [name, text] of Object.entries({ 'cluster.yaml': clusterFile, ...files })) {
      writeFileSync(join(directory, name), text)
    }

    const command = ['config', 'validate', join(directory, 'cluster.yaml')]
    const { status, out, err } = await cli(command)
    const json = (await cli([...command, '-o', 'json'])).out
    await expectProposalsToRun(err)

    return {
      status,
      text: err + out,
      json,
      codes: JSON.parse(json).problems.map(({ code }) => code),
    }
  } finally {
    rmSync(directory, { recursive: true })
  }
}
