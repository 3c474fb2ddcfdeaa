import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { takeOverDiscovered } from '../../../src/features/takeover/operate/take-over.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { readCertificate } from '../../../src/pki/cas.js'
import { startRun } from '../../../src/run/journal.js'
import {
  buildKubeadmPkiFiles,
  foreignCaKinds,
  generateOpensslCa,
} from '../../pki/support/foreign.js'
import { FakeMachine } from '../../support/fake-machine.js'
import { kubeadmCluster } from './adopt/support/kubeadm-cluster.js'

let root = ''
const workPath = (...names: string[]): string => join(root, 'here', ...names)

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-take-over-'))
  mkdirSync(workPath())
  vi.stubEnv('QUORATE_STATE', join(root, 'state'))
  vi.spyOn(process, 'cwd').mockReturnValue(workPath())

  // No host responds after discovery, so the command fails before it writes its records.
  writeFileSync(join(root, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 })
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)
})

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  rmSync(root, { recursive: true, force: true })
})

const generateKeys = () => buildKubeadmPkiFiles(generateOpensslCa(root, foreignCaKinds.Ed25519))

/** Returns the problems of the command. */
const adopt = async (
  { discovery }: ReturnType<typeof kubeadmCluster>,
  files: Record<string, string | undefined>,
) => {
  const machine = new FakeMachine('cp-1', '10.99.0.21')
  await machine.write(
    Object.entries(files).flatMap(([name, content]) =>
      content ? [{ path: `/etc/kubernetes/pki/${name}`, content }] : [],
    ),
  )

  const request = { host: 'root@cp-1', ...startRun(), signal: new AbortController().signal }
  const error = await takeOverDiscovered(
    discovery,
    { hosts: discovery.hosts as never, getMachine: () => machine },
    request,
  ).catch((failure) => failure)

  return (error.errors ?? [error]).map(({ problem }) => ({
    code: problem.code,
    ...getProblemTexts(problem),
  }))
}

it('names all obstacles, also those of keys and of the rules for cluster files, offers --observe, and writes nothing', async () => {
  const cluster = kubeadmCluster()
  cluster.addFlags('kube-apiserver', '--anonymous-auth=false')
  cluster.node('w-1').status.nodeInfo.containerRuntimeVersion = 'docker://27.0.0'

  expect(await adopt(cluster, { ...generateKeys(), 'ca.key': undefined })).toMatchObject([
    { code: 'Q8501', message: expect.stringContaining('external CA') },
    { code: 'Q8501', message: expect.stringContaining('Docker Engine') },
    { code: 'Q8501', message: expect.stringContaining('anonymous') },
    { code: 'Q8502', remedy: expect.stringContaining('quorate adopt --observe root@cp-1') },
  ])
  expect(readdirSync(workPath())).toEqual([])
  expect(existsSync(getStateDir('kubernetes', 'hosts').dir)).toBe(false)
})

it('reuses its own files, overwrites no file of the user, and keeps secrets in the state directory', async () => {
  const cluster = kubeadmCluster()
  cluster.addFlags('kube-apiserver', '--token-auth-file=/etc/kubernetes/pki/tokens.csv')

  const files = { ...generateKeys(), 'tokens.csv': 'hunter2,anna,1\n' }
  const state = getStateDir('kubernetes', 'hosts')
  for (const _ of [1, 2]) {
    expect(await adopt(cluster, files)).toMatchObject([{ code: expect.stringMatching(/^Q30/) }])
  }
  expect(readdirSync(workPath())).toEqual(['kubernetes.yaml'])
  expect(await readCertificate(state.pki)).toBe(files['ca.crt'])

  const copy = join(state.dir, 'kubernetes-files', 'token-auth.csv')
  expect([readFileSync(copy, 'utf8'), statSync(copy).mode & 0o777]).toEqual([
    files['tokens.csv'],
    0o600,
  ])
  expect(readFileSync(workPath('kubernetes.yaml'), 'utf8')).toContain(copy)

  appendFileSync(workPath('kubernetes.yaml'), '# mine\n')
  await adopt(cluster, files)
  expect(readdirSync(workPath())).toEqual(['kubernetes-2.yaml', 'kubernetes.yaml'])
  expect(readFileSync(workPath('kubernetes.yaml'), 'utf8')).toContain('# mine')

  expect(await adopt(kubeadmCluster(), generateKeys())).toMatchObject([{ code: 'Q8503' }])
  expect(await readCertificate(state.pki)).toBe(files['ca.crt'])
}, 120_000)
