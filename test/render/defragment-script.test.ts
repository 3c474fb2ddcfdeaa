import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { guestFile } from '../../src/package.js'

/** Every member has much free space. Member 2 is the leader. */
const etcdctl = `#!/bin/sh
url=\${1#--endpoints=}
case "$*" in
  *'endpoint status'*) printf '"MemberID" : %s\\n"Leader" : 2\\n"DBSize" : 1000\\n"DBSizeInUse" : 10\\n' "$url" ;;
  *'member list'*) printf '1, started, m1, peer, 1\\n2, started, m2, peer, 2\\n' ;;
  *move-leader*) echo "leader $3" ;;
  *defrag*) echo "defragmented $url" ;;
esac
`

const prepare = () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-defragment-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  mkdirSync(join(dir, 'bin'))
  writeFileSync(join(dir, 'bin/etcdctl'), etcdctl, { mode: 0o755 })
  writeFileSync(
    join(dir, 'script'),
    guestFile('services/defragment.sh').replace('/run/quorate/operator', join(dir, 'lock')),
  )

  const run = async (overrides: Record<string, string> = {}): Promise<string> => {
    const settings = {
      MEMBER: '1',
      ETCD: '1 2',
      DATA: dir,
      FREE_BYTES: '100',
      FREE_PERCENT: '45',
      RESERVE_BYTES: '0',
      ...overrides,
    }

    const env = [
      `PATH=${dir}/bin:${process.env.PATH}`,
      ...Object.entries(settings).map(([name, value]) => `${name}=${value}`),
    ]

    return (await runProcess(['env', ...env, 'sh', join(dir, 'script'), 'locked'])).stdout
  }

  return { run, lock: join(dir, 'lock') }
}

it('interrupts no etcd member while an operator changes the cluster', async () => {
  const { run, lock } = prepare()
  expect(await run()).toBe('defragmented 1\n')

  writeFileSync(lock, '')
  expect(await run()).toBe('an operator changes the cluster, so the member is not interrupted\n')

  // The holder of the lock has died.
  utimesSync(lock, 0, 0)
  expect(await run()).toBe('defragmented 1\n')
})

it('defragments a member only if it is worthwhile and its disk has room, and not while it is the leader', async () => {
  const { run } = prepare()
  expect(await run({ FREE_BYTES: '991' })).toBe('')
  expect(await run({ RESERVE_BYTES: `${2 ** 60}` })).toMatch(
    /^the disk of .* has no room for a second file\n$/,
  )
  expect(await run({ MEMBER: '2' })).toBe('leader 1\ndefragmented 2\n')
})
