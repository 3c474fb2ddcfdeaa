import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'
import { runProcess } from '../../src/machine/process.js'
import { reconcileAfterRestore } from '../../src/steps/after-restore.js'
import type { StepContext } from '../../src/steps/context.js'
import { demo } from '../support/demo.js'
import { withEachRequestTimingOut } from './support/slow-api.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-restoring-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))
const tempPath = (...names: string[]): string => join(root, ...names)

const run = (script: string, stubs = ''): ReturnType<typeof runProcess> =>
  runProcess(['sh'], {
    stdin: `stop_control_plane() { :; }\n${stubs}\n${script}`,
    allowFailure: true,
  })

const staging = tempPath('staging')
const dataDir = tempPath('etcd')

describe('the data of a machine', () => {
  const digest = createHash('sha256').update('snapshot').digest('hex')
  const restore = guestScript('etcd/restore.sh', {
    staging,
    digest,
    id: 'now',
    raise: 7,
    data_dir: dataDir,
    aside: 'before',
    stamp: tempPath('stamp'),
  })

  beforeEach(() => {
    rmSync(root, { recursive: true, force: true })
    mkdirSync(staging, { recursive: true })
    mkdirSync(tempPath('etcd', 'member'), { recursive: true })
    writeFileSync(tempPath('etcd', 'member', 'db'), 'previous')
    writeFileSync(tempPath('staging', 'incoming.db'), 'snapshot')
  })

  it('is kept, and is never replaced by an empty store after an interruption', async () => {
    const interruptedRun = await run(restore, 'mkdir() { exit 9; }')
    expect([
      interruptedRun.exit,
      existsSync(tempPath('etcd', 'member', 'db')),
      readFileSync(tempPath('staging', 'etcd.db'), 'utf8'),
    ]).toEqual([9, true, 'snapshot'])

    writeFileSync(tempPath('staging', 'incoming.db'), 'snapshot')
    expect((await run(restore)).exit).toBe(0)
    expect(readFileSync(tempPath('etcd', 'before', 'member', 'db'), 'utf8')).toBe('previous')

    rmSync(tempPath('staging', 'etcd.db'))
    const parameters = {
      data_dir: dataDir,
      name: 'a',
      peer_url: 'u',
      members: 'a=u',
      token: 't',
      staging,
    }
    const { exit, stderr } = await run(guestScript('etcd/initialise.sh', parameters))
    expect([exit, stderr]).toEqual([
      1,
      expect.stringContaining('the snapshot of the backup is missing'),
    ])
  })

  it('is restored even if the machine was restarted meanwhile, and etcd has created an empty store', async () => {
    expect((await run(restore)).exit).toBe(0)

    mkdirSync(tempPath('etcd', 'member', 'snap'), { recursive: true })
    writeFileSync(tempPath('etcd', 'member', 'snap', 'db'), 'empty')

    const etcdutl =
      'etcdutl() { mkdir -p "$data_dir/.restore/member/wal"; cp "$3" "$data_dir/.restore/member/db"; echo "$4 $5" > "$data_dir/flags"; }'
    const parameters = {
      data_dir: dataDir,
      name: 'a',
      peer_url: 'u',
      members: 'a=u',
      token: 't',
      staging,
    }
    expect(await run(guestScript('etcd/initialise.sh', parameters), etcdutl)).toMatchObject({
      exit: 0,
    })
    expect(readFileSync(tempPath('etcd', 'member', 'db'), 'utf8')).toBe('snapshot')
    expect(readFileSync(tempPath('etcd', 'flags'), 'utf8')).toBe('--bump-revision 7\n')
  })

  it('is replaced only if the disk has room for the new data', async () => {
    const spaceCheck = guestScript('etcd/room.sh', { staging, data_dir: dataDir, mib: 100 })
    const stubFreeSpace = (mib: number): string => `df() { printf 'Avail\\n${mib}M\\n'; }`

    expect((await run(spaceCheck, stubFreeSpace(711))).stdout).toBe('711 712\n')
    expect(await run(spaceCheck, stubFreeSpace(712))).toMatchObject({ exit: 0, stdout: '' })
  })
})

it('a restored cluster loses the nodes of previous machines, but none that joined without quorate, whichever request times out', () =>
  withEachRequestTimingOut(async (wrapClient) => {
    const node = (name: string, manager: string, operation = 'Apply') => ({
      metadata: { name, managedFields: [{ manager, operation }] },
    })

    const lists: Record<string, unknown[]> = {
      '/api/v1/nodes': [
        node('cp-1', 'quorate'),
        node('former', 'quorate'),
        node('gpu', 'kubelet', 'Update'),
        node('own', 'quorate', 'Update'),
      ],
      '/api/v1/namespaces/kube-system/secrets': [{ metadata: { name: 'bootstrap-token-abc' } }],
      '/apis/storage.k8s.io/v1/volumeattachments': [{ metadata: { name: 'v' } }],
    }

    const [deleted, notes, restarted]: [string[], string[], string[]] = [[], [], []]
    const client = wrapClient({
      list: async (path: string) => ({ items: lists[path] ?? [] }),
      find: async () => undefined,
      delete: async (path: string) => deleted.push(path),
    })

    const ctx = {
      cluster: demo,
      api: async () => client,
      resetApiClient: () => {},
      emit: ({ text }: { text: string }) => notes.push(text),
      fleet: { machine: (name: string) => ({ exec: async () => restarted.push(name) }) },
    } as unknown as StepContext

    await reconcileAfterRestore(ctx, ['w-2'])

    expect(deleted.filter((path) => !path.includes('leases')).sort()).toEqual([
      '/api/v1/namespaces/kube-system/secrets/bootstrap-token-abc',
      '/api/v1/nodes/former',
    ])
    expect(notes.join()).toMatch(/gpu, own joined without quorate.*1 volumes/s)
    expect(restarted).toEqual(['w-1'])
  }))
