import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { openPki } from '../../../src/pki/pki.js'
import { named, stacked } from '../../render/support/clusters.js'
import { writeReadyKeys } from './ready.js'

const cluster = stacked()
export const pkiDir = '/etc/kubernetes/pki'
export let root: string
export let dir: string

/** Files of one machine in the current phase. */
export const issueCurrentFiles = async (name = 'cp-1'): Promise<Map<string, string>> =>
  new Map(
    (await (await openPki(dir)).filesFor(cluster, named(cluster, name))).map((file) => [
      file.path,
      String(file.content),
    ]),
  )

export const leaves = {
  ca: 'apiserver-kubelet-client',
  'etcd/ca': 'etcd/server',
  'front-proxy-ca': 'front-proxy-client',
} as const

export const names = Object.keys(leaves) as (keyof typeof leaves)[]

export const newKeysForEachTest = (): void => {
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'quorate-rotation-'))
    dir = join(root, 'pki')
    await writeReadyKeys(dir)
  })

  afterEach(() => rm(root, { recursive: true, force: true }))
}
