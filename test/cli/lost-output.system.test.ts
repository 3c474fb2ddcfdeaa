import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { expect, it } from 'vitest'
import { newStateForEachTest } from '../operate/support/state-root.js'
import '../support/compile.js'
import { cliMainPath, prepareUnreachableCluster } from './support/unreachable-cluster.js'

newStateForEachTest()

it('a closed pipe neither causes nor hides an error, but a full disk is an error', () => {
  const run = (commandLine: string): number | null =>
    spawnSync(
      'bash',
      ['-o', 'pipefail', '-c', `"$0" "$1" ${commandLine}`, process.execPath, cliMainPath],
      {
        stdio: 'ignore',
      },
    ).status

  expect(run('explain Q1001 | true')).toBe(0)
  expect(run('explain Q0000 2>&1 | true')).toBe(2)
  expect(run('explain Q1001 > /dev/full')).toBe(1)
})

it.skipIf(!existsSync('/usr/bin/script'))(
  'Ctrl-C and Ctrl-D cancel the prompt for the cluster name',
  async () => {
    const { file, env } = prepareUnreachableCluster()
    for (const [key, status] of [
      ['\x03', 130],
      ['\x04', 2],
    ] as const) {
      const command = `'${process.execPath}' '${cliMainPath}' leave '${file}'`
      const child = spawn('script', ['-qec', command, '/dev/null'], {
        stdio: ['pipe', 'pipe', 'ignore'],
        env: { ...env, TERM: 'xterm' },
      })
      const exit = once(child, 'exit')
      let output = ''

      child.stdout.on('data', (chunk: Buffer) => {
        const hadPrompt = output.includes('to continue')
        output += chunk
        if (!hadPrompt && output.includes('to continue')) child.stdin.write(key)
      })

      expect(await exit, output).toEqual([status, null])
    }
  },
)
