import { SnapshotCheck } from '../client/etcd-snapshot.js'
import { renewedAt } from '../etcd/copies.js'
import { problemError } from '../model/problem.js'
import type { Manifest } from './manifest.js'
import { type LocalSnapshot, withScratchEtcd } from './scratch-etcd.js'
import { secretForms } from './secret-keys.js'
import { takeSnapshot } from './unpack.js'

/** A database of bbolt has this number after the header of its first page. */
const magic = { at: 16, value: 0xed0cdaed }

/** Finds out whether a file is a snapshot of etcd and not a backup. `content` is the whole file. */
export const recognise = async (
  source: AsyncIterable<Uint8Array>,
): Promise<{ isRaw: boolean; content: AsyncGenerator<Uint8Array> }> => {
  async function* read(): AsyncGenerator<Uint8Array | Buffer> {
    let start: Buffer | undefined = Buffer.alloc(0)
    for await (const piece of source) {
      if (start) start = Buffer.concat([start, piece])
      if (start && start.length < magic.at + 4) continue

      // The first one is for `recognise`.
      if (start) yield start
      yield start ?? piece
      start = undefined
    }

    if (start) yield* [start, start]
  }

  const content = read()
  const start = Buffer.from((await content.next()).value ?? [])
  return {
    isRaw: start.length >= magic.at + 4 && start.readUInt32LE(magic.at) === magic.value,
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
  async function* checked(): AsyncGenerator<Uint8Array> {
    for await (const part of source) {
      check.add(part)
      yield part
    }
  }

  const copied = await takeSnapshot(checked(), path)
  const result = check.end()
  if ('reason' in result) throw problemError('backup-damaged', { name, reason: result.reason })

  return copied
}

/** What a snapshot says about its cluster. A value is absent if the API server has encrypted it. */
export interface SnapshotFacts {
  revision: number
  objects: number
  /** The version that has read it. */
  etcd: string
  /** About the time of its last change, ISO 8601. */
  at?: string
  kubernetes?: string
  /** The certificates of the cluster's CA, PEM. */
  authority?: string
  /** See `secretForms`. */
  forms: string[]
}

/** Throws snapshot-unreadable, also if it has no Kubernetes objects. */
export const examineSnapshot = (snapshot: LocalSnapshot): Promise<SnapshotFacts> =>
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

    const stored = async (kind: string, name: string): Promise<Buffer> => {
      const value = (await client.range(`/registry/${kind}/kube-system/${name}`)).kvs[0]?.value
      return value?.toString('latin1', 0, 4) === 'k8s\0' ? value : Buffer.alloc(0)
    }

    const at = renewedAt(await stored('leases', 'kube-scheduler'))
    const kubernetes = /kubernetesVersion: (v\d+\.\d+\.\d+)/.exec(
      String(await stored('configmaps', 'kubeadm-config')),
    )?.[1]
    const authority = /-----BEGIN CERTIFICATE-----.*-----END CERTIFICATE-----\n?/s.exec(
      String(await stored('configmaps', 'kube-root-ca.crt')),
    )?.[0]
    const { version } = await client.status()

    return {
      revision,
      objects,
      etcd: version,
      forms: await secretForms(client),
      ...(at ? { at } : {}),
      ...(kubernetes ? { kubernetes } : {}),
      ...(authority ? { authority } : {}),
    }
  })
