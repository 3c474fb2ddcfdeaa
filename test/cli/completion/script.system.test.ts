import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { renderCompletionScript } from '../../../src/cli/completion/script.js'
import { commands } from '../../../src/cli/table.js'

let directory = ''

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'quorate-completion-'))
  for (const shell of ['bash', 'zsh', 'fish'] as const) {
    writeFileSync(join(directory, shell), await renderCompletionScript(shell, commands))
  }
})

afterAll(() => rmSync(directory, { recursive: true }))

/** The completions of a real bash after these words. The last word is incomplete. */
const complete = (...words: string[]): string[] => {
  const script = `
    quorate() { printf 'machine/cp-1\\nmachine/lb-1\\n'; }
    source ${directory}/bash
    COMP_WORDS=(${words.map((word) => `'${word}'`).join(' ')})
    COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
    _quorate
    printf '%s\\n' "\${COMPREPLY[@]}"`

  return execFileSync('bash', ['--norc', '-c', script], { encoding: 'utf8', cwd: directory })
    .split('\n')
    .filter(Boolean)
}

describe('bash completion', () => {
  it('offers commands, subcommands, flags, choices, codes, files and machines', () => {
    expect(complete('quorate', 'sta')).toEqual(['status'])
    expect(complete('quorate', '')).toEqual(
      expect.arrayContaining(['up', 'config', 'bundle', 'explain']),
    )
    expect(complete('quorate', 'status', '--out')).toEqual(['--output'])
    expect(complete('quorate', 'status', '-o', 'y')).toEqual(['yaml'])
    expect(complete('quorate', 'up', '--source', '')).toEqual(['auto', 'modules', 'releases'])
    expect(complete('quorate', 'explain', 'Q490')).toContain('Q4901')
    expect(complete('quorate', 'completion', '')).toEqual(['bash', 'zsh', 'fish'])
    expect(complete('quorate', 'ssh', 'cp')).toEqual(['cp-1'])
    expect(complete('quorate', 'ssh', '--file', 'x.yaml', 'l')).toEqual(['lb-1'])
    expect(complete('quorate', 'up', 'fi')).toEqual(['fish'])
    expect(complete('quorate', 'config', '')).toContain('validate')
  })
})

describe.each(['zsh', 'fish'])('%s completion', (shell) => {
  const isInstalled = spawnSync(shell, ['--version']).status === 0
  it.skipIf(!isInstalled)('is valid for the shell itself', () => {
    expect(spawnSync(shell, ['-n', join(directory, shell)], { encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    })
  })
})
