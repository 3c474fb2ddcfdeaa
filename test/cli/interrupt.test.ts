import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import '../support/compile.js'

const directory = mkdtempSync(join(tmpdir(), 'quorate-interrupt-'))
afterAll(() => rmSync(directory, { recursive: true }))

it.each([
  ['config validate', 'SIGINT'],
  ['config validate', 'SIGTERM'],
  ['doctor --kubeconfig', 'SIGINT'],
  ['status', 'SIGINT'],
  ['up --dry-run', 'SIGINT'],
])('%s ends at the first %s while it waits for a pipe', async (command, signal) => {
  const pipe = join(mkdtempSync(join(directory, 'run-')), 'cluster.yaml')
  execFileSync('mkfifo', [pipe])

  const child = spawn(process.execPath, ['dist/cli/main.js', ...command.split(' '), pipe], {
    env: { ...process.env, QUORATE_STATE: join(directory, 'state') },
    stdio: 'ignore',
  })
  const exited = once(child, 'exit')

  // This returns when quorate has opened the other end.
  const writer = await open(pipe, 'w')
  child.kill(signal)
  const [status, endingSignal] = await exited
  await writer.close()

  expect([130, signal]).toContain(status ?? endingSignal)
})
