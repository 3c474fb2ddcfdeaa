import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { knownVersions } from '../../../src/config/versions.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import type { UpgradeResult } from '../../../src/operate/commands/upgrade.js'
import { labImage, labState } from '../../support/lab/lab-state.js'
import { type CommandExit, quorate, type RunOptions } from '../../support/lab/quorate.js'

/**
 * A cluster on hosts whose first operator is lost in the middle of an upgrade, together with their
 * computer.
 */
const name = 't-operators'
const [from = '', to = ''] = knownVersions.slice(-2)
const { root, clean } = labState(name)
const cwd = mkdtempSync(join(tmpdir(), 'quorate-operators-'))
const file = join(cwd, 'cluster.yaml')

const text = renderInitialClusterFile({
  name,
  controlPlanes: 3,
  workers: 0,
  balancers: 0,
  zones: 3,
})
  .replace(/kubernetesVersion: .*/, `kubernetesVersion: ${from}`)
  .replaceAll('[control-plane, etcd, balancer]', '[control-plane, etcd, worker, balancer]')

const { cluster } = loadCluster(text, file)
if (!cluster) throw new Error('the file of this test does not load')
let lab: Lab

beforeAll(async () => {
  const [image, empty] = [await labImage(), join(cwd, 'empty')]
  mkdirSync(empty)
  lab = openLab(cluster, root)
  await lab.prepare()

  await Promise.all(
    cluster.machines.map((machine) =>
      lab.boot(machine.name, { ...image, layer: empty, containerd: empty, digest: 'nothing' }),
    ),
  )

  const login = {
    user: 'root',
    identityFile: lab.paths.identity,
    knownHostsFile: lab.paths.knownHosts,
  }

  writeFileSync(
    file,
    text.replace(
      '  machines:\n',
      `  addons: { networkPolicies: false }\n  ssh: ${JSON.stringify(login)}\n  machines:\n`,
    ),
  )
})

afterAll(async () => {
  await lab?.fleet.close()
  await clean()
  rmSync(cwd, { recursive: true, force: true })
})

describe('two operators with different computers', () => {
  const runAs = (
    operator: string,
    args: readonly string[],
    options: Partial<RunOptions> = {},
  ): Promise<CommandExit> => {
    const home = join(cwd, operator)
    mkdirSync(home, { recursive: true })
    return quorate(args, {
      state: join(home, 'state'),
      cwd: home,
      prefix: buildNsenterPrefix(lab.paths),
      limitMs: 600_000,
      ...options,
    }).ended
  }

  const ok = async (operator: string, ...args: string[]): Promise<CommandExit> => {
    const outcome = await runAs(operator, args)
    expect(outcome.exit, `${args.join(' ')}\n${outcome.out}${outcome.err}`).toBe(0)
    return outcome
  }

  it('one begins an upgrade, and the other one completes it', async () => {
    await ok('first', 'apply', file)
    let startCount = 0
    await runAs('first', ['upgrade', file, '-o', 'events'], {
      onEvent: (event, { pid }) => {
        if (
          event.type === 'step.started' &&
          event.step.startsWith('control-plane/start/') &&
          ++startCount === 2
        ) {
          process.kill(pid, 'SIGKILL')
        }
      },
    })

    expect(startCount).toBe(2)

    const { identity, knownHosts } = lab.paths
    const login = ['--identity', identity, '--known-hosts', knownHosts]
    const adoption = await ok(
      'second',
      'adopt',
      `root@${cluster.machines[0]?.address}`,
      ...login,
      '-o',
      'json',
    )

    const fetchedFile = (JSON.parse(adoption.out) as { file: string }).file
    const upgrade = (): Promise<CommandExit> =>
      runAs('second', ['upgrade', fetchedFile, '-o', 'json'])
    let outcome = await upgrade()

    // The lock of the first one expires after 90 seconds.
    for (let n = 0; n < 30 && outcome.err.includes('Q4002'); n++) {
      await sleep(5000)
      outcome = await upgrade()
    }

    expect(outcome.exit, outcome.out + outcome.err).toBe(0)

    const result = JSON.parse(outcome.out) as UpgradeResult
    expect([result.from, result.to]).toEqual([from, to])
    expect(result.checks.filter((check) => check.verdict !== 'True')).toEqual([])

    const writes = result.clients.find((client) => client.name === 'writes')
    expect(writes, outcome.out + outcome.err).toMatchObject({ failed: 0 })

    // The first one has the same file, so nothing is left to do.
    expect(JSON.parse((await ok('first', 'apply', file, '-o', 'json')).out)).toMatchObject({
      alreadyUp: true,
    })
  })
})
