import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { openPki } from '../../../src/pki/pki.js'
import { named, stacked } from '../../render/support/clusters.js'
import { issueMachineFiles } from './read.js'

export const day = 86_400_000
export const pkiDir = '/etc/kubernetes/pki'
export let root = ''
export let dir = ''

/** Files of a control plane. CAs are created with the first ones. */
export const files = async (nowMs = Date.now()): Promise<Map<string, string>> => {
  const cluster = stacked()
  return issueMachineFiles(
    await openPki(dir, { now: () => nowMs }),
    cluster,
    named(cluster, 'cp-1'),
  )
}

export const newKeysForEachTest = (): void => {
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'quorate-authorities-'))
    dir = join(root, 'pki')
  })
  afterEach(() => rm(root, { recursive: true, force: true }))
}
