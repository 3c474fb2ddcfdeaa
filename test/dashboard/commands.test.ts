import '../support/compile.js'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { loaders } from '../../src/cli/load.js'
import { selectOpener } from '../../src/cli/open-browser.js'
import { runCli } from '../../src/cli/run.js'
import { getStateDir } from '../../src/operate/state/state.js'
import type { WatchOptions } from '../../src/operate/watch/watch.js'
import { cli, recorder } from '../cli/support/terminal.js'
import { createScratchDirectory, query, sampleSnapshot } from './support/sample.js'

beforeEach(() => void vi.stubEnv('QUORATE_STATE', createScratchDirectory()))
afterEach(() => void vi.unstubAllEnvs())

/** Starts a command with a watcher that has no cluster behind it. */
const startCommand = (argv: string[], env: Record<string, string> = {}) => {
  const [out, err] = [recorder(), recorder()]
  const stop = new AbortController()
  const watcher = { drift: undefined as boolean | undefined, closed: false }

  const watchCluster = async (_: unknown, { drift, impact = false }: WatchOptions) => {
    Object.assign(watcher, { drift, impact })
    const close = async () => void Object.assign(watcher, { closed: true })
    const current = () => ({ ...sampleSnapshot(), troubles: ['the file has an error'] })
    return { state: getStateDir('shop', 'hosts'), current, listen: () => () => {}, close }
  }

  const load = { ...loaders, watch: async () => ({ watchCluster }) }
  const status = runCli(argv, {
    out,
    err,
    env,
    cwd: '/',
    signal: stop.signal,
    nowMs: Date.now,
    load,
  })

  const end = (): Promise<number> => {
    stop.abort()
    return status
  }

  onTestFinished(async () => void (await end()))

  const url = async (): Promise<string> => {
    await expect.poll(() => out.text() + err.text()).toMatch(/^http/)
    return out.text().trim()
  }

  return { url, err: err.text, status, end, watcher }
}

const serveArgs = { exporter: ['exporter', '--listen', '0'], dashboard: ['dashboard', '--no-open'] }

describe.each(['exporter', 'dashboard'] as const)('quorate %s', (command) => {
  it('prints its address and the warnings of the watcher, and closes everything at Ctrl-C', async () => {
    const { url, err, end, watcher } = startCommand(serveArgs[command])
    const address = await url()

    expect(address).toMatch(/^http:\/\/127\.0\.0\.1:/)
    expect((await query(address)).status).toBe(200)
    expect(err()).toContain('warning: the file has an error')
    expect(err()).not.toContain('browser')
    expect(await end()).toBe(130)
    expect(watcher).toEqual({ drift: true, impact: command === 'dashboard', closed: true })
    await expect(query(address)).rejects.toThrow('ECONNREFUSED')
  })

  it('names a port that is in use', async () => {
    const { port } = new URL(await startCommand(serveArgs[command]).url())
    const flag = command === 'exporter' ? '--listen' : '--port'
    const { status, err, watcher } = startCommand([command, flag, port])

    expect(await status).toBe(1)
    expect(err()).toMatch(new RegExp(`Q7640.*127.0.0.1:${port}.*${flag}`, 's'))
    expect(watcher.closed).toBe(true)
  })

  it('names an unknown cluster', async () => {
    expect(await cli([...serveArgs[command], 'nowhere'])).toMatchObject({
      out: '',
      err: expect.stringMatching(/Q\d{4}.*nowhere/s),
    })
  })
})

it.each([
  ['exporter', '--listen', 'localhost'],
  ['exporter', '--listen', '127.0.0.1:70000'],
  ['exporter', '--listen', 'http://127.0.0.1:8407'],
  ['dashboard', '--port', '70000'],
])('%s %s %s is refused before anything starts', async (...argv) => {
  const { status, err, watcher } = startCommand(argv)

  expect([await status, watcher.drift]).toEqual([2, undefined])
  expect(err()).toContain(`${argv[1]} cannot be`)
})

it('--no-drift reaches the watcher', async () => {
  const { url, watcher } = startCommand([...serveArgs.exporter, '--no-drift'])
  await url()

  expect(watcher.drift).toBe(false)
})

describe('the browser', () => {
  it('gets an address that leads to the page, without the secret', async () => {
    const directory = createScratchDirectory()
    const urlFile = join(directory, 'given')
    writeFileSync(
      join(directory, 'browser'),
      `printf %s "$1" >${urlFile}.new && mv ${urlFile}.new ${urlFile}`,
    )

    const { pathname } = new URL(
      await startCommand(['dashboard'], { BROWSER: `/bin/sh ${directory}/browser %s` }).url(),
    )
    await expect.poll(() => existsSync(urlFile)).toBe(true)
    expect(readFileSync(urlFile, 'utf8')).not.toContain(pathname.slice(1, -1))
    expect((await query(readFileSync(urlFile, 'utf8'))).headers.location).toBe(pathname)
  })

  it.each([
    { env: {}, message: 'there is no display' },
    { env: { BROWSER: '/bin/false' }, message: 'exited with status 1' },
    { env: { BROWSER: '/no/browser' }, message: 'does not start' },
  ])('is not needed: $message', async ({ env, message }) => {
    const { url, err } = startCommand(['dashboard'], env)

    await expect.poll(err).toMatch(new RegExp(`${message}.*ssh -N -L`, 's'))
    expect((await query(await url())).status).toBe(200)
  })

  it('runs as the user who typed sudo, without the variables of root', () => {
    const env = { DISPLAY: ':0', AWS_SECRET_ACCESS_KEY: 'key' }

    expect(selectOpener(env, 1000)).toMatchObject({ program: 'xdg-open' })
    expect(selectOpener(env, 0)).toHaveProperty('not')

    const opener = selectOpener({ ...env, SUDO_USER: 'ada', SUDO_UID: '1000' }, 0)
    expect(opener).toMatchObject({
      program: 'runuser',
      args: ['-u', 'ada', '--', 'xdg-open'],
      env: { DISPLAY: ':0' },
    })
    expect(opener).not.toHaveProperty('env.AWS_SECRET_ACCESS_KEY')
  })
})
