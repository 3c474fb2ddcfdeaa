import { describe, expect, it } from 'vitest'
import { identityPath } from '../../../src/render/identity.js'
import { recordPath } from '../../../src/steps/edits/last-written.js'
import { configureMachine } from '../../../src/steps/machines.js'
import { clearPendingUnitsScript } from '../../../src/steps/pending-units.js'
import { FakeMachine } from '../../support/fake-machine.js'

const configPath = '/var/lib/kubelet/config.yaml'
const keyPath = '/var/lib/kubelet/pki/kubelet.key'
const unit = 'kubelet.service'
const pem = (text) => `-----BEGIN PRIVATE KEY-----\n${text}\n-----END PRIVATE KEY-----\n`

/** A configured machine whose kubelet exits if its configuration contains `wrong`. */
const createConfiguredHost = async () => {
  const setAside = new Map()
  const text = (path) => machine.files.get(path)?.content.toString()
  const host = {
    desired: { config: 'maxPods: 110\n', key: pem('first') },
    broken: false,
    killed: false,
    warnings: [],
    setAside,
    text,
  }

  const machine = new FakeMachine('m', '10.99.0.31', (script) => {
    if (script.includes(clearPendingUnitsScript)) {
      for (const path of clearPendingUnitsScript.split(' ')) machine.files.delete(path)
    }
    if (script.startsWith('# guest/edits/set-aside.sh')) setAside.set(configPath, text(configPath))
    if (/^verb='?log/m.test(script)) return { stdout: 'unknown field; token=s3cr3t\n' }
    if (!/^verb='?await/m.test(script)) return {}
    if (host.killed) throw new Error('killed')

    return host.broken || text(configPath).includes('wrong')
      ? { exit: 1, stderr: 'it ends again after each start\n' }
      : {}
  })

  const ctx = (overrides) => ({
    cluster: { machines: [], balancer: 'haproxy-keepalived' },
    fleet: { machine: () => machine, isLab: true },
    emit: ({ problem }) => host.warnings.push(problem.code),
    facts: async () => ({
      machine: 'm',
      reachable: true,
      files: machine.digests(),
      units: { [unit]: 'active' },
      written: [],
    }),
    desired: async () => [
      { path: identityPath, content: 'name lab\n' },
      { path: configPath, content: host.desired.config, unit },
      { path: keyPath, content: host.desired.key, unit },
    ],
    inService: async () => true,
    invalidateCache: () => {},
    updateCachedFacts: () => {},
    ...overrides,
  })

  await configureMachine.run(ctx(), 'm')
  return Object.assign(host, {
    machine,
    edit: (path, content) => machine.write([{ path, content }]),
    observe: (overrides) => configureMachine.observe(ctx(overrides), 'm'),
    run: (overrides) => configureMachine.run(ctx(overrides), 'm'),
  })
}

describe('an edited file', () => {
  it('is kept and reported, also while other files change', async () => {
    const host = await createConfiguredHost()
    await host.edit(configPath, 'maxPods: 200\n')

    const edits = [
      {
        of: configPath,
        field: 'spec.kubelet.config',
        lines: ['@@ -1,1 +1,1 @@', '-maxPods: 110', '+maxPods: 200'],
        kept: true,
      },
    ]

    expect(await host.observe()).toEqual({ state: 'done', edits })

    host.desired.key = pem('second')
    await host.run()
    expect([host.text(configPath), host.text(keyPath)]).toEqual(['maxPods: 200\n', pem('second')])
    expect(await host.observe()).toEqual({ state: 'done', edits })
  })

  it('blocks a new version, until --overwrite sets it aside', async () => {
    const host = await createConfiguredHost()
    await host.edit(configPath, 'maxPods: 200\n')
    host.desired.config = 'maxPods: 120\n'

    expect(await host.observe()).toMatchObject({
      state: 'todo',
      edits: [{ kept: false }],
      interrupts: ['kubelet'],
    })

    const before = host.machine.digests()
    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4331' } })
    expect(host.machine.digests()).toEqual(before)

    await host.run({ overwrite: true })
    expect([host.text(configPath), host.setAside.get(configPath), host.warnings]).toEqual([
      'maxPods: 120\n',
      'maxPods: 200\n',
      ['Q4332'],
    ])
    expect(await host.observe()).toEqual({ state: 'done' })
  })

  it('is no edit if it is a certificate or a key, whose content is neither shown nor recorded', async () => {
    const host = await createConfiguredHost()
    await host.edit(keyPath, pem('renewed'))

    const status = await host.observe()
    expect([status.edits, status.differences]).toEqual([
      undefined,
      [{ of: keyPath, action: 'update', lines: [] }],
    ])
    expect(host.text(recordPath(keyPath))).toBeUndefined()
  })
})

describe('a machine without records', () => {
  it('gets them, without a restart', async () => {
    const host = await createConfiguredHost()
    host.machine.files.delete(recordPath(configPath))

    expect(await host.observe()).toMatchObject({ state: 'todo', interrupts: [] })

    await host.run()
    expect([await host.observe(), host.warnings]).toEqual([{ state: 'done' }, []])
  })

  it('is not refused because of other content, which is set aside with a warning', async () => {
    const host = await createConfiguredHost()
    host.machine.files.delete(recordPath(configPath))
    await host.edit(configPath, 'older\n')

    expect((await host.observe()).edits).toBeUndefined()

    await host.run()
    expect([host.text(configPath), host.setAside.get(configPath), host.warnings]).toEqual([
      'maxPods: 110\n',
      'older\n',
      ['Q4333'],
    ])
  })
})

describe('a configuration that does not become healthy', () => {
  it('is rolled back, without the keys', async () => {
    const host = await createConfiguredHost()
    host.desired = { config: 'wrong\n', key: pem('second') }

    const data = {
      unit,
      reason: 'it ends again after each start',
      files: configPath,
      log: 'unknown field; (hidden)',
    }

    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4334', data } })
    expect([host.text(configPath), host.text(keyPath)]).toEqual(['maxPods: 110\n', pem('second')])

    host.desired.config = 'maxPods: 110\n'
    expect(await host.observe()).toEqual({ state: 'done' })
  })

  it('is rolled back by the next run if quorate was killed', async () => {
    const host = await createConfiguredHost()
    Object.assign(host, { killed: true }).desired.config = 'wrong\n'

    await expect(host.run()).rejects.toThrow('killed')

    host.killed = false
    expect(await host.observe()).toMatchObject({ state: 'todo', interrupts: ['kubelet'] })
    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4334' } })
    expect(host.text(configPath)).toBe('maxPods: 110\n')
  })

  it('restores an overwritten edit, as an edit', async () => {
    const host = await createConfiguredHost()
    await host.edit(configPath, 'maxPods: 200\n')
    host.desired.config = 'wrong\n'

    await expect(host.run({ overwrite: true })).rejects.toMatchObject({
      problem: { code: 'Q4334' },
    })

    host.desired.config = 'maxPods: 110\n'
    expect(await host.observe()).toMatchObject({ state: 'done', edits: [{ kept: true }] })
  })

  it('is not reported as rolled back if the previous one fails too', async () => {
    const host = await createConfiguredHost()
    Object.assign(host, { broken: true }).desired.config = 'maxPods: 120\n'

    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4335' } })
  })
})
