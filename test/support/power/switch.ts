import { createServer } from 'node:http'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import type { Lab } from '../../../src/lab/lab.js'
import { powerOn } from '../../../src/lab/power-on.js'

export const password = 'sw1tch-pa55word'

/** The hypervisor of a lab's machines, with the two commands that its owner would use. */
export const servePowerSwitch = (
  lab: Lab,
  directory: string,
  beforePowerOn = async (_machine: string) => {},
) => {
  const socket = join(directory, 'power.sock')
  const calls: string[] = []

  const server = createServer(({ url }, response) => {
    const [, action, machine] = url.split('/')
    calls.push(`${action} ${machine}`)

    const work =
      action === 'off'
        ? lab.powerOff(machine)
        : beforePowerOn(machine).then(() => powerOn(lab, machine))
    work.then(
      () => response.end(),
      (error) => response.writeHead(500).end(String(error)),
    )
  }).listen(socket)
  afterAll(() => void server.close())

  const [off, on] = ['off', 'on'].map(
    (action) =>
      `curl -fsS --noproxy '*' -u admin:${password} --unix-socket ${socket} "http://localhost/${action}/$QUORATE_NODE"`,
  )

  return { calls, off, on, flags: ['--power-off', off, '--power-on', on] }
}
