import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { openLab } from '../../../src/lab/lab.js'
import { packageProgram } from '../../../src/package.js'
import { listDrawnMachines, openPage, startBrowser } from '../../dashboard/page/support/browser.js'
import { killChildProcess } from '../../support/kill-child.js'
import { clusters } from '../../support/lab/clusters.js'
import { machinesOnly } from '../../support/lab/lab-state.js'

const name = 't-dashboard'
const { state, cwd, write, ok, ssh } = clusters(name)
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 1, balancers: 2, zones: 3 }),
)
const longTimeout = { timeout: 240_000 }

it('shows how the virtual IP leaves a machine without power, the suggested command, and the repair', async () => {
  await ok(['up', file])
  const server = spawn(
    process.execPath,
    [packageProgram('cli/main'), 'dashboard', file, '--no-open'],
    {
      cwd,
      env: { ...process.env, QUORATE_STATE: state },
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  )

  onTestFinished(() => killChildProcess(server))
  const [url] = await once(createInterface({ input: server.stdout }), 'line', {
    signal: AbortSignal.timeout(longTimeout.timeout),
  })
  const browser = await startBrowser()

  onTestFinished(() => browser.close())
  const { page, complaints } = await openPage(browser, url)
  const readHeadline = () => page.locator('h1').textContent()
  const readSpareCounts = () => page.locator('.layer .figure b').allTextContents()
  const hasAddress = async (machine: string): Promise<boolean> =>
    (await ssh(file, machine, 'ip -o addr')).includes(' 10.99.0.10/')

  await expect.poll(readHeadline, longTimeout).toBe(`${name} is redundant`)
  await expect.poll(() => listDrawnMachines(page, 'data-holds'), longTimeout).toHaveLength(1)
  expect(await readSpareCounts()).toEqual(['1', '2', '1'])

  const [holder, standby] = (await hasAddress('lb-1')) ? ['lb-1', 'lb-2'] : ['lb-2', 'lb-1']
  expect(await listDrawnMachines(page, 'data-holds')).toEqual([holder])

  const lab = openLab(machinesOnly(name, 0, '10.99.0.0/24'), state)
  onTestFinished(() => lab.fleet.close())
  await lab.powerOff(holder)

  const stoppedMs = performance.now()
  await page.locator(`[data-machine=${standby}][data-holds]`).waitFor(longTimeout)
  console.log(
    `The page showed the new holder ${Math.round(performance.now() - stoppedMs)} ms after the power loss.`,
  )

  expect(await hasAddress(standby)).toBe(true)
  await expect.poll(() => listDrawnMachines(page, 'data-holds'), longTimeout).toEqual([standby])
  await expect.poll(() => listDrawnMachines(page, 'data-mark=bad'), longTimeout).toEqual([holder])
  await expect.poll(readSpareCounts, longTimeout).toEqual(['0', '2', '1'])
  expect(await readHeadline()).toBe(`${name} serves, but one more failure can stop it`)

  const suggestedCommand = page.locator('.hero .command code').first()
  await expect.poll(() => suggestedCommand.textContent(), longTimeout).toMatch(/^quorate up /)

  await ok(((await suggestedCommand.textContent()) ?? '').split(' ').slice(1))
  await expect.poll(readHeadline, longTimeout).toBe(`${name} is redundant`)
  await expect
    .poll(() => page.getByRole('region', { name: 'quorate up' }).textContent(), longTimeout)
    .toContain('done')
  expect(complaints).toEqual([])

  server.kill('SIGINT')
  await expect.poll(() => page.getByRole('status').textContent()).toContain('Disconnected')
})
