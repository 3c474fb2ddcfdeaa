import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { SshMachine } from '../../src/machine/ssh.js'
import { catchProblemError } from './support/contract.js'

let dir = ''

/** Writes a fake `ssh` that runs its last argument locally. */
const writeSsh = (script: string): void =>
  writeFileSync(
    join(dir, 'ssh'),
    `#!/bin/sh\necho x >> ${dir}/calls\n${script}\nfor line; do :; done; eval "$line"\n`,
    { mode: 0o755 },
  )

const countCalls = (): number => readFileSync(join(dir, 'calls'), 'utf8').split('\n').length - 1

const createMachine = (): SshMachine =>
  new SshMachine({
    name: 'm',
    address: '10.0.0.1',
    user: 'root',
    port: 22,
    configFile: 'none',
    controlDir: join(dir, 'c'),
  })

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-ssh-'))
  vi.stubEnv('PATH', `${dir}:${process.env.PATH}`)
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true })
})

it.each([
  [
    'many machines logged in at once',
    'kex_exchange_identification: Connection closed by remote host\\nConnection closed by UNKNOWN port 65535',
  ],
  ['other commands have taken all sessions', 'Failed to connect to new control master'],
])('logs in again if sshd rejected the login, because %s', async (_, output) => {
  writeSsh(`if [ "$(wc -l < ${dir}/calls)" -lt 3 ]; then printf '${output}\\n' >&2; exit 255; fi`)
  expect((await createMachine().sh('echo here')).stdout).toBe('here\n')
  expect(countCalls()).toBe(3)
})

it('does not repeat a command that itself fails with the same message as ssh', async () => {
  writeSsh('')
  const { exit } = await createMachine().sh(
    'echo Failed to connect to new control master >&2; exit 255',
    { allowFailure: true },
  )

  expect([exit, countCalls()]).toEqual([255, 1])
})

it('does not repeat a command whose connection was lost', async () => {
  writeSsh(`echo 'Connection to 10.0.0.1 closed by remote host.' >&2; exit 255`)
  expect((await catchProblemError(createMachine().sh('true'))).problem.code).toBe('Q3008')
  expect(countCalls()).toBe(1)
})

it('evaluates ssh_config again after a failure', async () => {
  const sshMachine = new SshMachine({ name: 'm', address: '10.0.0.1', controlDir: join(dir, 'c') })
  vi.stubEnv('PATH', join(dir, 'none'))
  await expect(sshMachine.login()).rejects.toThrow()

  vi.stubEnv('PATH', `${dir}:/usr/bin:/bin`)
  writeSsh('echo "user ops"; exit 0')
  expect(await sshMachine.login()).toMatchObject({ user: 'ops' })
})
