import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import { rotateKey } from '../../../src/features/encryption/operate/rotate-key.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { findRunningTarget, findTarget } from '../../../src/operate/access/find-target.js'
import { prepareReplace } from '../../../src/operate/commands/edit-machines.js'
import { rotateCAs } from '../../../src/operate/commands/rotate-ca.js'
import { writeApplied, writeIntended } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { captureProblems, changeOptions, fakeHosts, withoutFacts } from '../support/fake-hosts.js'
import { buildChangeRecord, newStateForEachTest } from '../support/state-root.js'

newStateForEachTest()

it('reports that a machine name is not a cluster name', async () => {
  await expect(findTarget('cp-1', () => {})).rejects.toMatchObject({
    problem: { code: 'Q4909', data: { name: 'cp-1' } },
  })
})

it('finds a cluster by name, even if there is a directory with this name', async () => {
  // A directory of this repository, where the tests run.
  const name = 'docs'
  const { dir, cluster: path } = getStateDir(name, 'hosts')
  mkdirSync(dir, { recursive: true })
  writeFileSync(path, JSON.stringify(buildChangeRecord({ ...defaultCluster(), name })))

  expect((await findTarget(name, () => {})).cluster.name).toBe(name)
})

/** A cluster in service whose last change was not completed. */
const recordInterruptedChange = async (applied: Cluster, unfinished: Cluster): Promise<void> => {
  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  writeFileSync(state.served, '')
  await writeApplied(state, buildChangeRecord(applied))

  const [from, to] = [applied, unfinished].map((cluster) => cluster.kubernetesVersion)
  await writeIntended(
    state,
    buildChangeRecord(unfinished, {
      generation: 2,
      ...(from && to && from !== to ? { versionChange: { from, to, ended: false } } : {}),
    }),
  )
}

const running: Cluster = { ...defaultCluster(), name: 'prod', kubernetesVersion: 'v1.36.3' }

it('a command that builds a cluster by its name continues an unfinished upgrade, others use the last completed change', async () => {
  await recordInterruptedChange(running, { ...running, kubernetesVersion: 'v1.37.3' })

  expect((await prepareReplace('prod', 'cp-2')).target.cluster.kubernetesVersion).toBe('v1.37.3')
  expect((await findRunningTarget('prod', () => {})).cluster.kubernetesVersion).toBe('v1.36.3')
})

it('CAs are not replaced while a machine that leaves would keep the previous ones', async () => {
  await recordInterruptedChange(running, {
    ...running,
    machines: running.machines.filter((machine) => machine.name !== 'w-2'),
  })
  fakeHosts(withoutFacts)

  const problems = await captureProblems(rotateCAs('prod', undefined, 'prod', changeOptions()))
  expect(problems.map(({ code }) => code)).toContain('Q4084')
})

it.each([
  ['certs rotate-ca', () => rotateCAs('prod', undefined, 'prod', changeOptions())],
  ['secrets rotate-key', () => rotateKey('prod', changeOptions())],
])(
  '%s does not retry a setting at which a change has stopped, but resumes its own work',
  async (_, command) => {
    fakeHosts(withoutFacts)

    const captureCodes = async (unfinished) => {
      await recordInterruptedChange(running, unfinished)
      return (await captureProblems(command())).map(({ code }) => code)
    }

    expect(
      await captureCodes({ ...running, kubelet: { config: { resolvConf: '/absent' } } }),
    ).toContain('Q4448')
    expect(await captureCodes(running)).not.toContain('Q4448')
  },
)
