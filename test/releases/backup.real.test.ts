import { createReadStream, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { compareContent } from '../../src/backup/compare-content.js'
import { createDecrypter } from '../../src/backup/keys.js'
import { type UnpackedBackup, unpackBackup } from '../../src/backup/unpack.js'
import { releasesRecord } from '../../src/features/addons/steps/releases.js'
import { reconcileBuiltIn, reconcileManifests } from '../../src/features/addons/steps/sets.js'
import {
  encryptionKeysFileName,
  parseEncryption,
  renderEncryptionConfig,
} from '../../src/features/encryption/render.js'
import { runProcess } from '../../src/machine/process.js'
import { localScratchRunner } from '../../src/machine/scratch-runner.js'
import type { Cluster } from '../../src/model/cluster.js'
import type { Effects } from '../../src/model/plan.js'
import { getBackupCluster } from '../../src/operate/state/saved-cluster.js'
import { buildClusterObjectSet, declareObjects } from '../../src/steps/cluster-objects.js'
import { readRecord } from '../../src/steps/edits/object-record.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { createAddonContext } from '../features/addons/support/addons.js'
import {
  findReleaseBackup,
  fixture,
  listFilesRecursively,
  recordedReleases,
  unpackTo,
} from './support/fixtures.js'

const [etcd, apiServer] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcd || !apiServer).each(recordedReleases)(
  'the backup of %s, in a real etcd and API server',
  (release) => {
    const etcdutl = join(dirname(etcd ?? ''), 'etcdutl')
    let root: string
    let backup: UnpackedBackup
    let etcdCluster: EtcdCluster
    let server: ApiServer

    const snapshot = () => ({
      name: 'backup',
      path: join(root, 'etcd.db'),
      withScratchRunner: localScratchRunner({ etcd, etcdutl }),
    })

    beforeAll(async () => {
      root = unpackTo(
        mkdtempSync(join(tmpdir(), 'quorate-released-')),
        fixture(release, 'lab.tar.gz'),
      )

      const { name, path } = snapshot()
      backup = await unpackBackup(
        createReadStream(findReleaseBackup(release)),
        await createDecrypter({}, root),
        {
          name,
          snapshotPath: path,
        },
      )

      // Only the backup may supply the keys of Secrets.
      rmSync(join(root, 'labs/recorded/cluster'), { recursive: true })

      etcdCluster = await EtcdCluster.start(etcd, 1)
      await etcdCluster.kill(0)

      const [{ name: member, peerUrl }] = etcdCluster.members
      const data = join(etcdCluster.directory, member)
      rmSync(data, { recursive: true })

      const flags = [
        `--name=${member}`,
        `--data-dir=${data}`,
        `--initial-cluster=${member}=${peerUrl}`,
        `--initial-advertise-peer-urls=${peerUrl}`,
      ]

      await runProcess([etcdutl, 'snapshot', 'restore', path, ...flags])
      etcdCluster.restart(0)

      const config = join(root, 'encryption.yaml')
      writeFileSync(
        config,
        renderEncryptionConfig(
          parseEncryption(backup.texts[encryptionKeysFileName], encryptionKeysFileName),
        ),
      )
      server = await ApiServer.start(apiServer, etcdCluster, {
        'encryption-provider-config': config,
      })
    })

    afterAll(async () => {
      await server?.stop()
      await etcdCluster?.stop()
      rmSync(root, { recursive: true })
    })

    /** The context of a step that applies the cluster in the backup, with these manifests. */
    const createContext = (manifests: string[], overrides: Partial<Cluster> = {}) => {
      const cluster = { ...getBackupCluster(backup), addons: { manifests }, ...overrides }
      return createAddonContext(server, cluster.addons, { cluster, inService: async () => true })
    }

    const listDeleted = ({ differences }: Effects): string[] =>
      differences.flatMap(({ of, action }) => (action === 'delete' ? [of] : []))

    it('has the data that its manifest describes', () =>
      compareContent(backup.manifest, snapshot()))

    it('has an encrypted Secret, which its keys decrypt', async () => {
      const { kvs } = await etcdCluster.client(0).range('/registry/secrets/default/settings')
      expect(kvs[0].value.toString('latin1')).toMatch(/^k8s:enc:secretbox:v1:quorate-/)
      expect(kvs[0].value.includes('sesame')).toBe(false)
      expect(
        atob((await server.client.get('/api/v1/namespaces/default/secrets/settings')).data.word),
      ).toBe('sesame')
    })

    it('has the record of its manifest, so an edit is kept and an object removed from it is deleted', async () => {
      const manifests = listFilesRecursively(root).flatMap((path) =>
        path.endsWith('objects.yaml') ? [join(root, path)] : [],
      )
      expect(await reconcileManifests.observe(createContext(manifests), '')).toMatchObject({
        state: 'done',
        edits: [{ of: 'ConfigMap default/settings', kept: true }],
      })
      expect(listDeleted(await reconcileManifests.observe(createContext([]), ''))).toEqual([
        'ConfigMap default/settings',
        'Secret default/settings',
      ])
    })

    it('has the record of the built-in add-ons, so they can be switched off', async () => {
      const observation = await reconcileBuiltIn.observe(
        createContext([], { metrics: { enabled: false } }),
        '',
      )

      expect(listDeleted(observation)).toContain('ServiceAccount kube-system/quorate-metrics')
      expect(observation.losses).toEqual([])
    })

    it('has the record of its chart', async () => {
      expect([...(await readRecord(server.client, releasesRecord)).values()]).toMatchObject([
        { metadata: { name: 'app' }, revision: 1 },
      ])
    })

    it("has the record of quorate's own objects, none of which counts as edited", async () => {
      const context = createContext([])
      expect([
        ...(await readRecord(server.client, buildClusterObjectSet(context).record)).keys(),
      ]).toContain('Deployment kube-system/coredns')
      expect((await declareObjects.observe(context, '')).edits).toBeUndefined()
    })
  },
)
