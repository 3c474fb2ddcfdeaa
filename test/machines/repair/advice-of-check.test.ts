// Breaks one component at a time in a cluster in use, and types the advice of `quorate check`.

import { beforeEach, describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { packageProgram } from '../../../src/package.js'
import { breakages } from '../../support/lab/breakages.js'
import { clusters } from '../../support/lab/clusters.js'
import { spawnCommand } from '../../support/lab/quorate.js'

const name = 't-advice'
const { state, cwd, write, run, ok, kubectl, ssh } = clusters(name)
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }),
)

const maxCommands = 3
let isHealthy = false
let writtenNames: string[] = []

const buildCluster = async () => {
  await run(['down', name])
  await ok(['up', file])

  const image = await kubectl(
    file,
    'get',
    'ds/probe',
    '-n',
    'quorate-system',
    '-o',
    'jsonpath={..image}',
  )
  await kubectl(
    file,
    'create',
    'deployment',
    'shop',
    '--replicas=2',
    `--image=${image.out}`,
    '--',
    '/agnhost',
    'pause',
  )
  await kubectl(file, 'create', 'pdb', 'shop', '--selector=app=shop', '--min-available=1')
  writtenNames = []
}

/** The first failure with its indented lines. Empty if all checks pass. */
const readFirstFailure = async () => {
  const { exit, out, err } = await run(['check', file])
  return exit === 0 ? '' : (/^.+(\n +.*)*/.exec(out)?.[0] ?? err)
}

/** Asks cp-1, so the breakage has to be on another machine. */
const countLeaderChanges = async () => {
  const metrics = await ssh(file, 'cp-1', 'curl -sf http://127.0.0.1:2381/metrics')
  return Number(/^etcd_server_leader_changes_seen_total (\d+)/m.exec(metrics)[1])
}

/** Returns the first failure of `check` as soon as it names the cause. */
const breakUntilNamed = async (breakage, attemptsLeft = 3) => {
  const { machine, script, cause, endsWithElection } = breakage
  if (endsWithElection) await ok(['etcd', 'move-leader', machine, file])
  const leaderChanges = endsWithElection ? await countLeaderChanges() : undefined
  await ssh(file, machine, `${script}; true`)

  // A component needs a moment to stop, and to fail again.
  let failure = ''
  const check = async () => {
    failure = await readFirstFailure()
    return failure
  }

  try {
    await expect.poll(check, { timeout: 45_000 }).toMatch(cause)
    return failure
  } catch (error) {
    const hasEnded =
      endsWithElection && failure === '' && (await countLeaderChanges()) > leaderChanges
    if (!hasEnded || attemptsLeft === 1) throw error

    console.log(`etcd has elected another leader, and ${machine} has caught up. Breaking it again.`)
    return breakUntilNamed(breakage, attemptsLeft - 1)
  }
}

const typeInShell = (command: string) => {
  const definition = `quorate() { ${process.execPath} ${packageProgram('cli/main')} "$@"; }`
  return spawnCommand(['sh', '-c', `${definition}; ${command}`], { state, cwd, limitMs: 300_000 })
    .ended
}

const followAdvice = async ({ machine, owner }, firstFailure: string) => {
  let failure = firstFailure
  let commandCount = 0
  let transcript = ''

  while (failure !== '') {
    let advice = /next: (.*)/.exec(failure)?.[1] ?? ''
    if (owner && transcript === '') {
      expect(advice).toMatch(owner.advice)
      await ssh(file, machine, owner.script)
      advice = advice.split('Then: ')[1] ?? ''
    }

    transcript += `${failure}\n$ ${advice}\n`
    if (advice !== '') {
      // The quoted script of `quorate ssh` is an argument of one command.
      commandCount += advice.replace(/'[^']*'/g, '').split(' && ').length
      expect(advice, transcript).toMatch(/^quorate /)
      expect(commandCount, transcript).toBeLessThanOrEqual(maxCommands)

      const { exit, out, err } = await typeInShell(advice)
      transcript += out + err
      expect(exit, transcript).toBe(0)
    }

    failure = await readFirstFailure()
  }
}

describe('the advice of check', () => {
  // A case that fails leaves the cluster broken.
  beforeEach(async () => {
    if (!isHealthy) await buildCluster()
    isHealthy = false
  })

  it.each(breakages.map((breakage) => [breakage.title, breakage]))(
    'repairs %s',
    async (_title, breakage) => {
      const { machine, cause, defeatsUp } = breakage
      writtenNames.push(`order-${writtenNames.length}`)
      await kubectl(file, 'create', 'configmap', writtenNames.at(-1))
      await kubectl(file, 'rollout', 'status', 'deployment/shop', '--timeout=120s')

      const failure = await breakUntilNamed(breakage)
      expect(failure).toContain(machine)
      console.log(failure)

      if (defeatsUp) {
        const { exit, err, ms } = await run(['up', file])
        console.log(`up ended after ${Math.round(ms / 1000)} s`)
        expect(err).toMatch(cause)
        expect(exit).not.toBe(0)
      }

      await followAdvice(breakage, failure)
      await kubectl(file, 'get', 'configmap', ...writtenNames)
      await kubectl(file, 'rollout', 'status', 'deployment/shop', '--timeout=120s')
      isHealthy = true
    },
  )

  it('names the fatal line of a component that runs as an ordinary pod', async () => {
    const patch = JSON.stringify({ data: { Corefile: '.:53 {\n  nonsense\n}\n' } })
    await kubectl(file, '-n', 'kube-system', 'patch', 'configmap', 'coredns', '--patch', patch)
    await kubectl(
      file,
      '-n',
      'kube-system',
      'delete',
      'pods',
      '-l',
      'k8s-app=kube-dns',
      '--wait=false',
    )

    await expect
      .poll(readFirstFailure, { timeout: 60_000 })
      .toMatch(
        /cause: pod kube-system\/coredns.*\n +log: .*Unknown directive.*\n +next: .*undo the edit/,
      )
  })
})
