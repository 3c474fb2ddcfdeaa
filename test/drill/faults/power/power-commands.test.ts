import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { isRunning } from '../../../../src/base/is-running.js'
import {
  createCommandSwitch,
  isValidShellCommand,
} from '../../../../src/drill/faults/power/power-commands.js'

const directory = mkdtempSync(join(tmpdir(), 'power-'))
afterAll(() => rmSync(directory, { recursive: true }))

const read = (name: string) => readFileSync(join(directory, name), 'utf8')

const createSwitch = (script: string, options = {}) => {
  const command = `cd ${directory}; ${script}`
  return createCommandSwitch({ off: command, on: command }, { onFailure: () => {}, ...options })
}

it('passes the name of the machine as data, and keeps the command out of the arguments', async () => {
  const name = 'w-1; touch injected $(touch injected)'
  await createSwitch('printf %s "$QUORATE_NODE" >name; cat /proc/$$/cmdline >argv # secret').turnOn(
    name,
  )

  expect(read('name')).toBe(name)
  expect(existsSync(join(directory, 'injected'))).toBe(false)
  expect(read('argv')).toMatch(/^sh/)
  expect(read('argv')).not.toContain('secret')
})

it('gives the output of a failed command only to the operator', async () => {
  const failures = []
  const powerSwitch = createSwitch('echo wrong secret >&2; exit 3', {
    onFailure: (...args) => failures.push(args),
  })

  await expect(powerSwitch.turnOn('w-1')).rejects.toThrow(/^exited with status 3$/)
  expect(failures).toEqual([['--power-on', 'w-1', 'wrong secret']])
})

it('terminates a command that hangs', async () => {
  const powerSwitch = createSwitch('sleep 600', { timeoutMs: 200 })
  await expect(powerSwitch.turnOn('w-1')).rejects.toThrow('did not finish within 0.2 s')
})

it('lets an interrupted command finish', async () => {
  const interrupt = new AbortController()
  const turningOff = createSwitch('sleep 0.2; echo done >finished').turnOff('w-1', interrupt.signal)
  interrupt.abort()

  await turningOff
  expect(read('finished')).toBe('done\n')
})

it('neither waits for nor kills a machine that the command starts in the background', async () => {
  await createSwitch('sleep 600 & echo $! >pid').turnOn('w-1')
  const pid = Number(read('pid'))

  expect(isRunning(pid)).toBe(true)
  process.kill(pid)
})

it('checks the syntax without running anything', async () => {
  expect(await isValidShellCommand(`touch ${directory}/ran`)).toBe(true)
  expect(existsSync(join(directory, 'ran'))).toBe(false)
  expect(await isValidShellCommand('virsh start "$QUORATE_NODE')).toBe(false)
  expect(await isValidShellCommand(' ')).toBe(false)
})
