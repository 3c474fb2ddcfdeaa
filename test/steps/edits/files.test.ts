import { describe, expect, it } from 'vitest'
import { FakeMachine } from '../../../src/machine/fake.js'
import { identityPath } from '../../../src/render/identity.js'
import { recordPath } from '../../../src/steps/edits/last-written.js'
import { configureMachine } from '../../../src/steps/machines.js'
import { clearPendingUnitsScript } from '../../../src/steps/pending-units.js'

const config = '/var/lib/kubelet/config.yaml'
const key = '/var/lib/kubelet/pki/kubelet.key'
const unit = 'kubelet.service'
const pem = (text) => `-----BEGIN PRIVATE KEY-----\n${text}\n-----END PRIVATE KEY-----\n`

/** A configured machine whose kubelet ends if its configuration contains `wrong`. */
const configured = async () => {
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
    if (script.startsWith('# guest/edits/set-aside.sh')) setAside.set(config, text(config))
    if (/^verb='?log/m.test(script)) return { stdout: 'unknown field; token=s3cr3t\n' }
    if (!/^verb='?await/m.test(script)) return {}
    if (host.killed) throw new Error('killed')

    return host.broken || text(config).includes('wrong')
      ? { exit: 1, stderr: 'it ends again after each start\n' }
      : {}
  })

  const ctx = (more) => ({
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
      { path: config, content: host.desired.config, unit },
      { path: key, content: host.desired.key, unit },
    ],
    inService: async () => true,
    forget: () => {},
    learn: () => {},
    ...more,
  })

  await configureMachine.run(ctx(), 'm')
  return Object.assign(host, {
    machine,
    edit: (path, content) => machine.write([{ path, content }]),
    observe: (more) => configureMachine.observe(ctx(more), 'm'),
    run: (more) => configureMachine.run(ctx(more), 'm'),
  })
}

describe('an edited file', () => {
  it('is kept and reported, also while other files change', async () => {
    const host = await configured()
    await host.edit(config, 'maxPods: 200\n')

    const edits = [
      {
        of: config,
        field: 'spec.kubelet.config',
        lines: ['@@ -1,1 +1,1 @@', '-maxPods: 110', '+maxPods: 200'],
        kept: true,
      },
    ]

    expect(await host.observe()).toEqual({ state: 'done', edits })

    host.desired.key = pem('second')
    await host.run()
    expect([host.text(config), host.text(key)]).toEqual(['maxPods: 200\n', pem('second')])
    expect(await host.observe()).toEqual({ state: 'done', edits })
  })

  it('stops a new version, until --overwrite sets it aside', async () => {
    const host = await configured()
    await host.edit(config, 'maxPods: 200\n')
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
    expect([host.text(config), host.setAside.get(config), host.warnings]).toEqual([
      'maxPods: 120\n',
      'maxPods: 200\n',
      ['Q4332'],
    ])
    expect(await host.observe()).toEqual({ state: 'done' })
  })

  it('is no edit if it is a certificate or a key, whose content is neither shown nor recorded', async () => {
    const host = await configured()
    await host.edit(key, pem('renewed'))

    const seen = await host.observe()
    expect([seen.edits, seen.differences]).toEqual([
      undefined,
      [{ of: key, action: 'update', lines: [] }],
    ])
    expect(host.text(recordPath(key))).toBeUndefined()
  })
})

describe('a machine without records', () => {
  it('gets them, without a restart', async () => {
    const host = await configured()
    host.machine.files.delete(recordPath(config))
    expect(await host.observe()).toMatchObject({ state: 'todo', interrupts: [] })

    await host.run()
    expect([await host.observe(), host.warnings]).toEqual([{ state: 'done' }, []])
  })

  it('is not refused because of other content, which is set aside with a warning', async () => {
    const host = await configured()
    host.machine.files.delete(recordPath(config))
    await host.edit(config, 'older\n')
    expect((await host.observe()).edits).toBeUndefined()

    await host.run()
    expect([host.text(config), host.setAside.get(config), host.warnings]).toEqual([
      'maxPods: 110\n',
      'older\n',
      ['Q4333'],
    ])
  })
})

describe('a configuration that does not become healthy', () => {
  it('is rolled back, without the keys', async () => {
    const host = await configured()
    host.desired = { config: 'wrong\n', key: pem('second') }

    const data = {
      unit,
      reason: 'it ends again after each start',
      files: config,
      log: 'unknown field; token=(hidden)',
    }

    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4334', data } })
    expect([host.text(config), host.text(key)]).toEqual(['maxPods: 110\n', pem('second')])

    host.desired.config = 'maxPods: 110\n'
    expect(await host.observe()).toEqual({ state: 'done' })
  })

  it('is rolled back by the next run if quorate was killed', async () => {
    const host = await configured()
    Object.assign(host, { killed: true }).desired.config = 'wrong\n'
    await expect(host.run()).rejects.toThrow('killed')

    host.killed = false
    expect(await host.observe()).toMatchObject({ state: 'todo', interrupts: ['kubelet'] })
    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4334' } })
    expect(host.text(config)).toBe('maxPods: 110\n')
  })

  it('gives an overwritten edit back, as an edit', async () => {
    const host = await configured()
    await host.edit(config, 'maxPods: 200\n')
    host.desired.config = 'wrong\n'
    await expect(host.run({ overwrite: true })).rejects.toMatchObject({
      problem: { code: 'Q4334' },
    })

    host.desired.config = 'maxPods: 110\n'
    expect(await host.observe()).toMatchObject({ state: 'done', edits: [{ kept: true }] })
  })

  it('is not reported as rolled back if the previous one fails too', async () => {
    const host = await configured()
    Object.assign(host, { broken: true }).desired.config = 'maxPods: 120\n'
    await expect(host.run()).rejects.toMatchObject({ problem: { code: 'Q4335' } })
  })
})
