import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { kubeletClientIssued, kubeletClientLink } from '../../src/pki/files.js'
import { openPki } from '../../src/pki/pki.js'
import { renewCAs } from '../../src/pki/renew-cas.js'
import type { StepContext } from '../../src/steps/context.js'
import { renewExpiredCertificates } from '../../src/steps/renew-expired.js'
import { named, stacked } from '../render/support/clusters.js'
import { FakeMachine } from '../support/fake-machine.js'

const day = 86_400_000
let dir = ''

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-expired-'))
})

afterEach(() => rm(dir, { recursive: true, force: true }))

/**
 * A control plane whose certificates were issued this many days ago, and its CAs `caDays`
 * ago.
 */
const setUp = async (days: number, { serves = false, clockSkewMs = 0, caDays = 400 } = {}) => {
  const cluster = stacked()
  const issueFilesAt = async (ms: number) =>
    (await openPki(join(dir, 'state'), { now: () => ms })).filesFor(cluster, named(cluster, 'cp-1'))

  await openPki(join(dir, 'state'), { now: () => Date.now() - caDays * day })
  const originalFiles = new Map<string, string>()

  const listChangedFiles = (): string[] =>
    [...machine.files].flatMap(([path, { content }]) =>
      originalFiles.get(path) === String(content) ? [] : [path],
    )

  /** Changed files at the moment of each command that stops or starts components. */
  const commands: { command: string; changed: string[] }[] = []
  const machine: FakeMachine = new FakeMachine('cp-1', '10.0.0.1', (script) => {
    const command = script.split('\n').at(-1) ?? ''
    if (/^(stop|start)_/.test(command)) commands.push({ command, changed: listChangedFiles() })
    if (!script.startsWith('# guest/observe/certificates.sh')) return undefined

    const certificates = [...machine.files].filter(
      ([path]) => /\.(crt|pem)$/.test(path) && path !== kubeletClientIssued,
    )
    return {
      stdout: certificates.map(([path, { content }]) => `file ${path}\n${content}`).join(''),
    }
  })

  await machine.write(await issueFilesAt(Date.now() - days * day))
  await machine.write([
    { path: kubeletClientLink, content: (await machine.read(kubeletClientIssued)) ?? '' },
  ])
  for (const [path, { content }] of machine.files) originalFiles.set(path, String(content))
  await renewCAs(join(dir, 'state'), 30 * day, Date.now())

  const ctx = {
    cluster,
    fleet: { machine: () => machine },
    facts: async () => ({ reachable: true, clockSkewMs }),
    desired: () => issueFilesAt(Date.now()),
    inService: async () => true,
    api: async () => (serves ? {} : undefined),
    invalidateCache: () => {},
  } as unknown as StepContext

  return {
    machine,
    commands,
    state: async () => (await renewExpiredCertificates.observe(ctx, 'cp-1')).state,
    renew: async () => {
      await renewExpiredCertificates.run(ctx, 'cp-1')
      return listChangedFiles()
    },
  }
}

it('replaces expired certificates and their keys, and nothing else', async () => {
  const { machine, state, renew } = await setUp(366)
  expect(await state()).toBe('todo')

  const changedFiles = await renew()
  expect(changedFiles).toEqual(
    expect.arrayContaining([
      '/etc/kubernetes/pki/apiserver.crt',
      '/etc/kubernetes/pki/etcd/peer.key',
      kubeletClientIssued,
    ]),
  )
  // These are valid as long as their CA.
  expect(
    changedFiles.filter(
      (path) => /ca\.|sa\.|server|kubelet\.conf/.test(path) && !/apiserver|etcd/.test(path),
    ),
  ).toEqual([])
  expect(machine.scripts.at(-1)).toMatch(/try-restart kubelet/)

  // The kubelet selects the new one at its start.
  await machine.write([
    { path: kubeletClientLink, content: (await machine.read(kubeletClientIssued)) ?? '' },
  ])
  expect(await state()).toBe('done')
})

it('leaves certificates to the change itself while they are valid or the cluster serves', async () => {
  expect(await (await setUp(300)).state()).toBe('done')
  expect(await (await setUp(366, { serves: true })).state()).toBe('done')
})

it('replaces certificates that were issued while the clocks were in the future', async () => {
  const { state, renew } = await setUp(-1)
  expect(await state()).toBe('todo')
  expect(await renew()).toEqual(
    expect.arrayContaining(['/etc/kubernetes/pki/etcd/peer.crt', kubeletClientIssued]),
  )
})

it('does not trust the local clock alone', async () => {
  expect(await (await setUp(366, { clockSkewMs: -10 * day })).state()).toBe('done')
  expect(await (await setUp(-1, { clockSkewMs: 2 * day })).state()).toBe('done')
})

it('replaces expired CAs and all files that contain them, while no component runs that trusts the previous ones', async () => {
  const { state, renew, commands } = await setUp(3651, { caDays: 3651 })
  expect(await state()).toBe('todo')

  const changedFiles = await renew()
  expect(changedFiles).toEqual(
    expect.arrayContaining([
      '/etc/kubernetes/pki/ca.crt',
      '/etc/kubernetes/pki/etcd/ca.crt',
      '/etc/kubernetes/pki/etcd/peer.key',
      '/etc/kubernetes/kubelet.conf',
      '/etc/kubernetes/controller-manager.conf',
    ]),
  )
  // After an interruption, the next steps start stopped components. They would not restart running
  // ones.
  expect(commands).toEqual([
    { command: 'stop_control_plane', changed: [] },
    { command: 'start_control_plane', changed: changedFiles },
  ])
})
