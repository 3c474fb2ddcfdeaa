// Reads a raw etcd snapshot, such as one from `etcdctl snapshot save`. Unlike a quorate backup it
// has no manifest, so the facts about its cluster are read from the data itself.

import { SnapshotCheck } from '../client/etcd-snapshot.js'
import { parseLeaseRenewTime } from '../etcd/data-copies.js'
import { problemError } from '../model/problem.js'
import type { Manifest } from './manifest.js'
import { type LocalSnapshot, withScratchEtcd } from './scratch-etcd.js'
import { listSecretForms } from './secret-keys.js'
import { storeSnapshot } from './unpack.js'

/** A bbolt database has this magic number after the header of its first page. */
const bboltMagic = { at: 16, value: 0xed0cdaed }

/**
 * Detects whether a stream is a raw etcd snapshot or a backup. `content` replays the whole stream.
 */
export const detectRawSnapshot = async (
  source: AsyncIterable<Uint8Array>,
): Promise<{ isRaw: boolean; content: AsyncGenerator<Uint8Array> }> => {
  async function* read(): AsyncGenerator<Uint8Array | Buffer> {
    let start: Buffer | undefined = Buffer.alloc(0)
    for await (const piece of source) {
      if (start) start = Buffer.concat([start, piece])
      if (start && start.length < bboltMagic.at + 4) continue

      // The first bytes are yielded twice: for the detection below, and then for the caller.
      if (start) yield start
      yield start ?? piece
      start = undefined
    }

    if (start) yield* [start, start]
  }

  const content = read()
  const start = Buffer.from((await content.next()).value ?? [])
  return {
    isRaw:
      start.length >= bboltMagic.at + 4 && start.readUInt32LE(bboltMagic.at) === bboltMagic.value,
    content,
  }
}

/** Copies a snapshot to `path` and verifies its checksum. Throws backup-damaged. */
export const copyRawSnapshot = async (
  source: AsyncIterable<Uint8Array>,
  name: string,
  path: string,
): Promise<Manifest['files'][string]> => {
  const check = new SnapshotCheck()
  async function* readAndCheck(): AsyncGenerator<Uint8Array> {
    for await (const part of source) {
      check.add(part)
      yield part
    }
  }

  const fileInfo = await storeSnapshot(readAndCheck(), path)
  const result = check.end()
  if ('reason' in result) throw problemError('backup-damaged', { name, reason: result.reason })

  return fileInfo
}

/** What a snapshot says about its cluster. A value is absent if the API server has encrypted it. */
export interface SnapshotFacts {
  revision: number
  objects: number
  /** The etcd version that read the snapshot. */
  etcd: string
  /** Approximate time of its last change, ISO 8601. */
  at?: string
  kubernetes?: string
  /** The certificates of the cluster's CA, PEM. */
  authority?: string
  /** How its Secrets are stored: `plain`, or the names of quorate's encryption keys. */
  forms: string[]
}

/**
 * Reads a snapshot with a scratch etcd. Throws snapshot-unreadable, also if it has no Kubernetes
 * objects.
 */
export const inspectSnapshot = (snapshot: LocalSnapshot): Promise<SnapshotFacts> =>
  withScratchEtcd(snapshot, async (client) => {
    const { revision, count: objects } = await client.range('/registry/', {
      prefix: true,
      countOnly: true,
    })
    if (objects === 0) {
      throw problemError('snapshot-unreadable', {
        name: snapshot.name,
        reason: 'it has no Kubernetes objects',
      })
    }

    const readUnencryptedObject = async (kind: string, name: string): Promise<Buffer> => {
      const value = (await client.range(`/registry/${kind}/kube-system/${name}`)).kvs[0]?.value
      return value?.toString('latin1', 0, 4) === 'k8s\0' ? value : Buffer.alloc(0)
    }

    // The scheduler renews its lease constantly, so the last renewal dates the snapshot.
    const at = parseLeaseRenewTime(await readUnencryptedObject('leases', 'kube-scheduler'))

    const kubeadmConfig = String(await readUnencryptedObject('configmaps', 'kubeadm-config'))
    const kubernetes = /kubernetesVersion: (v\d+\.\d+\.\d+)/.exec(kubeadmConfig)?.[1]

    const rootCA = String(await readUnencryptedObject('configmaps', 'kube-root-ca.crt'))
    const caCertificates = /-----BEGIN CERTIFICATE-----.*-----END CERTIFICATE-----\n?/s.exec(
      rootCA,
    )?.[0]

    const { version } = await client.status()

    return {
      revision,
      objects,
      etcd: version,
      forms: await listSecretForms(client),
      ...(at ? { at } : {}),
      ...(kubernetes ? { kubernetes } : {}),
      ...(caCertificates ? { authority: caCertificates } : {}),
    }
  })
