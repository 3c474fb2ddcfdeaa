import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { takeOverBalancers } from '../../../../src/features/takeover/steps/balancers.js'
import { problemCodes } from '../../../../src/model/problem-codes.js'
import { machineFiles } from '../../../../src/render/machine-files.js'
import { recordPath } from '../../../../src/steps/edits/last-written.js'
import { keepalivedConfigPath } from '../../../../src/virtual-ip/keepalived/config.js'
import { fast, named, stacked } from '../../../render/support/clusters.js'
import { fakeFleet } from '../../../support/fake-machine.js'

/** `fails`: the output of each command that fails, by "COMMAND MACHINE". */
const setUp = ({
  holders = ['lb-2'],
  done = [],
  fails = {},
  userBalancers = ['lb-1', 'lb-2'],
} = {}) => {
  const cluster = stacked()
  const commands: string[] = []
  const fleet = fakeFleet(cluster.machines, (script, { name }) => {
    const command = /verb=\W*([a-z-]+)/.exec(script)?.[1]
    if (!command) return undefined

    commands.push(`${command} ${name}${/force=\W*yes/.test(script) ? ' forced' : ''}`)
    const output = fails[`${command} ${name}`]
    if (output instanceof Error) throw output

    return output ? { exit: 1, stderr: output } : undefined
  })

  const ctx = {
    cluster,
    fleet,
    invalidateCache: () => {},
    adopted: {
      machines: new Map(
        cluster.machines.map(({ name }) => [
          name,
          userBalancers.includes(name) ? { [keepalivedConfigPath]: 'a' } : {},
        ]),
      ),
    },
    desired: async (name) =>
      machineFiles(cluster, named(cluster, name), fast, { lab: true, iface: 'host0' }),
    facts: async (name) => ({
      reachable: true,
      written: [],
      addresses: { host0: holders.includes(name) ? [`${cluster.endpoint.address}/24`] : [] },
      files: done.includes(name) ? { [recordPath(keepalivedConfigPath)]: 'b' } : {},
    }),
  }

  const run = () =>
    takeOverBalancers.run(ctx, '').then(
      () => 'done',
      (error) => error.problem?.code ?? error.message,
    )

  return { commands, fleet, run, observe: () => takeOverBalancers.observe(ctx, '') }
}

describe('the hand-over of load balancers', () => {
  it('switches the holder while no other keepalived runs, and replaces no file of the user from outside', async () => {
    const { commands, run, fleet } = setUp()

    expect(await run()).toBe('done')
    expect(commands).toEqual(['proxy lb-1', 'withdraw lb-1', 'switch lb-2', 'join lb-1'])
    expect(
      [...fleet.fakes.get('lb-2').files.keys()].filter((path) =>
        /^\/etc\/.*(haproxy|keepalived)/.test(path),
      ),
    ).toEqual([])
  })

  it('continues after the holder was switched', async () => {
    const { commands, run } = setUp({ done: ['lb-2'] })

    expect(await run()).toBe('done')
    expect(commands).toEqual(['proxy lb-1', 'withdraw lb-1 forced', 'join lb-1'])
    expect(await setUp({ done: ['lb-1', 'lb-2'] }).observe()).toEqual({ state: 'done' })
  })

  it.each(['proxy lb-1', 'withdraw lb-1', 'switch lb-2'])(
    'rolls the standby back if %s fails',
    async (command) => {
      const { commands, run } = setUp({ fails: { [command]: 'no\ntaken back' } })

      expect(await run()).toBe(problemCodes['balancer-hand-over-taken-back'])
      expect(commands.slice(-2)).toEqual([command, 'take-back lb-1'])
    },
  )

  it('reads the status line that the script prints after a rollback', async () => {
    const script = readFileSync('guest/balancer/hand-over.sh', 'utf8')
    const printed = [...script.matchAll(/(?:restore_proxy|start_keepalived).* &&\s+echo '(.*)'/g)]
    expect(printed).toHaveLength(3)

    for (const [, line] of printed) {
      const { run } = setUp({ fails: { 'switch lb-2': `no\n${line}\n` } })
      expect(await run()).toBe(problemCodes['balancer-hand-over-taken-back'])
    }
  })

  it.each([
    ['switch lb-2', 'no', problemCodes['balancer-hand-over-unfinished']],
    ['switch lb-2', 'it cannot be taken back', problemCodes['balancer-hand-over-unfinished']],
    ['switch lb-2', new Error('connection lost'), 'connection lost'],
    ['join lb-1', 'no', problemCodes['balancer-hand-over-unfinished']],
  ])(
    "does not start the user's keepalived beside a holder that may run the new one: %s, %s",
    async (command, output, result) => {
      const { commands, run } = setUp({ fails: { [command]: output } })

      expect(await run()).toBe(result)
      expect(commands.at(-1)).toBe(command)
    },
  )

  it.each([{ userBalancers: ['lb-1', 'lb-2', 'cp-1'] }, { userBalancers: [] }])(
    'is blocked by a holder that it cannot replace: %j',
    async (options) => {
      expect(await setUp(options).observe()).toMatchObject({
        state: 'blocked',
        problem: { code: problemCodes['balancer-not-replaceable'] },
      })
    },
  )
})
