import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { newStateForEachTest, root } from '../operate/support/state-root.js'
import '../support/compile.js'
import { cliMainPath, prepareUnreachableCluster } from './support/unreachable-cluster.js'

newStateForEachTest()

it('a change whose output is lost stops at a safe point, with its last event in the journal', async () => {
  const { file, env } = prepareUnreachableCluster()
  const child = spawn(process.execPath, [cliMainPath, 'leave', file, '--yes', 'prod'], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env,
  })
  const exit = once(child, 'exit')
  let output = ''

  child.stderr.on('data', (chunk: Buffer) => {
    output += chunk
    if (output.includes('leave prod')) child.stderr.destroy()
  })

  const [status] = await exit
  expect(output).toContain('leave prod')
  expect(status).toBe(130)

  const events = readFileSync(join(root, 'journal/hosts-prod.ndjson'), 'utf8').trim().split('\n')
  expect(JSON.parse(events.at(-1) ?? '')).toMatchObject({ type: 'run.finished', ok: false })
})
