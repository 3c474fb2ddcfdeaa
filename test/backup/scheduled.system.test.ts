import { createHash, generateKeyPairSync } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { parseBackupName } from '../../src/backup/manifest.js'
import { guestScript } from '../../src/machine/guest-script.js'
import { runProcess } from '../../src/machine/process.js'
import { guestFile } from '../../src/package.js'

/**
 * Stands for the members of a cluster. `$MEMBERS/NAME` has the status of a member, as etcdctl
 * prints it. A file `$MEMBERS/NAME.broken` makes its snapshot fail.
 */
const etcdctl = `#!/bin/sh
for word in "$@"; do case $word in --endpoints=*) member=$MEMBERS/\${word#--endpoints=} ;; esac; done
case "$*" in
  *'endpoint status'*) cat "$member" 2>/dev/null ;;
  *'snapshot save'*) [ ! -e "$member.broken" ] || exit 1
    printf data > etcd.db; printf data | sha256sum | cut -c1-64 | perl -ne 'chomp; print pack "H*", $_' >> etcd.db ;;
  *hashkv*) echo '[{"HashKV":{"hash":255,"compact_revision":7}}]' ;;
  *' get '*) echo '"Count" : 42' ;;
esac
`

const statusOf = (id: number, leader: number, revision: number, errors = ''): string =>
  `"ClusterID" : 1\n"MemberID" : ${id}\n"Revision" : ${revision}\n"RaftTerm" : 2\n"Version" : "3.6.16"\n"DBSize" : 1000\n"Leader" : ${leader}\n"IsLearner" : false\n"Errors" : [${errors}]\n`

const root = mkdtempSync(join(tmpdir(), 'quorate-scheduled-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))
const at = (...names: string[]): string => join(root, ...names)
const id = createHash('sha256').update('-END CERTIFICATE-\n').digest('hex').slice(0, 8)

const nameOf = (ageMinutes: number, ca = id): string =>
  `prod-${new Date(Date.now() - ageMinutes * 60_000).toISOString().slice(0, 19).replace(/[-:]/g, '')}Z-${ca}.tar.gz.age`

const stored = (): string[] =>
  readdirSync(at('folder'))
    .filter((name) => !name.endsWith('.scheduled'))
    .sort()

/** As the schedule stores them. */
const store = (...names: string[]): void => {
  for (const name of names) {
    for (const file of [name, ...(name.endsWith('.age') ? [`${name}.scheduled`] : [])]) {
      writeFileSync(at('folder', file), '')
    }
  }
}

const run = async (
  more: Record<string, string> = {},
): Promise<{ exit: number; said: string; manifest?: Record<string, unknown> }> => {
  const script = guestFile('services/backup.sh')
    .replace('/etc/kubernetes/pki', at('pki'))
    .replace('/etc/kubernetes/encryption-keys.json', at('encryption-keys.json'))
    .replace('/var/lib/quorate', at('state'))
    .replaceAll('/etc/quorate', at('etc'))
    .replace('/proc/uptime', at('uptime'))

  writeFileSync(at('backup'), script)
  const settings = {
    FOLDER: at('folder'),
    EVERY_HOURS: '6',
    KEEP: '3',
    RECIPIENTS: 'age1x',
    CLUSTER: 'prod',
    PLACE: 'lab',
    ...more,
  }

  const rest = {
    KUBERNETES: 'v1.36.3',
    QUORATE: '1',
    ETCD: 'a b c',
    MEMBERS: at('members'),
    PATH: `${at('bin')}:${process.env.PATH}`,
  }

  const words = Object.entries({ ...rest, ...settings }).map((pair) => pair.join('='))
  const { exit, stdout, stderr } = await runProcess(['env', ...words, 'sh', at('backup')], {
    allowFailure: true,
  })
  const made = /saved (\S+?):/.exec(stdout)?.[1]
  const text = made && (await runProcess(['tar', 'xzOf', at('folder', made), 'backup.json'])).stdout

  return { exit, said: stdout + stderr, ...(text ? { manifest: JSON.parse(text) } : {}) }
}

/** Runs `script` in each pause of the backup. There, `tick SECONDS` advances its clock. */
const writeSleep = (script: string): void => {
  const tick = `tick() { read -r now _ < ${at('uptime')}; echo "$((\${now%.*} + $1)).00 0.00" > ${at('uptime')}; }`
  writeFileSync(at('bin', 'sleep'), `#!/bin/sh\n${tick}\n${script}\nexec /bin/sleep "$@"\n`, {
    mode: 0o755,
  })
}

/** What `quorate check` learns from a control plane. */
const observed = async (): Promise<string> => {
  const stdin = guestScript('observe/last-backup.sh', { config: at('backup') }).replaceAll(
    '/var/lib/quorate',
    at('state'),
  )

  return (await runProcess(['sh'], { stdin })).stdout
}

beforeEach(() => {
  rmSync(root, { recursive: true, force: true })
  for (const name of ['folder', 'state', 'etc', 'members', 'bin', 'pki/etcd']) {
    mkdirSync(at(name), { recursive: true })
  }

  const { privateKey } = generateKeyPairSync('ed25519')
  const key = String(privateKey.export({ type: 'pkcs8', format: 'pem' }))
  for (const name of ['ca', 'etcd/ca', 'front-proxy-ca']) {
    writeFileSync(at('pki', `${name}.crt`), '-END CERTIFICATE-\n')
    writeFileSync(at('pki', `${name}.key`), key)
  }

  // The clock of the script stands still, unless a test sets it.
  writeFileSync(at('uptime'), '0.00 0.00\n')
  for (const name of ['sa.key', 'sa.pub']) writeFileSync(at('pki', name), key)
  for (const name of ['applied.json', 'certificates.json']) writeFileSync(at('etc', name), '{}')

  // Encryption has its own tests with the real program.
  writeFileSync(at('bin', 'age'), '#!/bin/sh\nwhile [ "$1" != -o ]; do shift; done\ncat > "$2"\n')
  writeFileSync(at('bin', 'etcdctl'), etcdctl)
  for (const name of ['age', 'etcdctl']) chmodSync(at('bin', name), 0o755)
  for (const [i, name] of ['a', 'b', 'c'].entries()) {
    writeFileSync(at('members', name), statusOf(i + 1, 1, 100))
  }
})

// Each run starts about fifty processes.
describe('a scheduled backup', () => {
  it('has the keys of Secrets, and is not saved if they change during the snapshot', async () => {
    const keys = at('encryption-keys.json')
    writeFileSync(keys, 'first')
    writeFileSync(
      at('bin', 'etcdctl'),
      etcdctl.replace('printf data > etcd.db;', `printf next > ${keys}; $&`),
    )

    expect(await run()).toMatchObject({
      exit: 1,
      said: expect.stringContaining('the keys for Secrets changed'),
    })
    expect((await run()).manifest).toMatchObject({
      files: { 'encryption-keys.json': { bytes: 4 } },
    })
  })

  it('is made if none is recent, and replaces the oldest ones of this cluster only', async () => {
    const others = [nameOf(60, 'deadbeef'), nameOf(9000, 'deadbeef'), nameOf(9100, 'deadbeef')]
    const own = [2000, 1600, 1200, 800].map((age) => nameOf(age))
    const proof = '.proven-20261217T101502Z'
    store(...others, ...own, own[3] + proof)

    const { exit, manifest, said } = await run()
    expect(exit, said).toBe(0)
    expect(manifest).toMatchObject({
      cluster: 'prod',
      etcd: { revision: 100, objects: 42, hash: 'ff' },
    })
    expect(stored()).toEqual(expect.arrayContaining(others))
    expect(stored().filter((name) => !others.includes(name))).toHaveLength(4)
    expect(stored()).toContain(own[3] + proof)
    expect(readdirSync(at('folder')).join()).not.toContain(own[0])
    expect(
      parseBackupName(readFileSync(at('state', 'newest-backup'), 'utf8').trim())?.cluster,
    ).toBe('prod')
    expect(await observed()).toMatch(/^since \d+\nnewest \d+\nproven 1797502502\noutcome ok\n$/)
    expect((await run()).said).toBe('')
    expect(readdirSync(at('state')).sort()).toEqual([
      'backup-authorities',
      'newest-backup',
      'proven-backup',
    ])
  })

  it('neither deletes nor counts backups that were made by hand', async () => {
    const byHand = [nameOf(9000), nameOf(8000), nameOf(10)]
    for (const name of byHand) writeFileSync(at('folder', name), '')

    const old = nameOf(7000)
    store(old)
    expect((await run({ KEEP: '1' })).said).toMatch(/^saved /)
    expect(stored()).toEqual(expect.arrayContaining(byHand))
    expect(stored()).not.toContain(old)
  })

  it('keeps the newest backups that were restored as a test, however old they are', async () => {
    const [first, second, untested] = [9000, 8000, 7000].map((age) => nameOf(age))
    const proof = '.proven-20261217T101502Z'
    store(first, first + proof, second, second + proof, untested)
    expect((await run({ KEEP: '1' })).exit).toBe(0)
    expect(stored().slice(0, -1)).toEqual([second, second + proof])
  })

  it.each(['find', 'dd', 'mv'])(
    'gives up if %s hangs in the directory, reports it, and runs again later',
    async (program) => {
      // Like a mount that hangs, a pipe without a writer blocks the process in the kernel.
      await runProcess(['mkfifo', at('pipe')])
      writeFileSync(
        at('bin', program),
        `#!/bin/sh\n: > ${at('hangs')}\nread -r _ < ${at('pipe')}\n`,
        { mode: 0o755 },
      )

      writeSleep(`[ ! -e ${at('hangs')} ] || tick 100`)
      expect((await run()).exit).toBe(1)
      expect(await observed()).toContain(
        `outcome ${at('folder')} has not responded for 300 seconds`,
      )

      rmSync(at('bin', 'sleep'))
      expect(readdirSync(at('state')).filter((name) => name.startsWith('backup.'))).toEqual([])

      rmSync(at('bin', program))
      expect((await run()).said).toMatch(/^saved /)
      expect(await observed()).toContain('outcome ok')
    },
  )

  it('waits for a slow directory as long as data is written', async () => {
    // In each pause of the script, 200 seconds pass and the program copies one line.
    await runProcess(['mkfifo', at('ask'), at('copied')])
    const slow = `exec 8<> ${at('ask')} 9<> ${at('copied')}; : > ${at('slow')}
for i in 1 2 3 4 5; do read -r _ <&8; [ $i != 5 ] || rm ${at('slow')}; echo >&9; done`
    writeFileSync(at('bin', 'dd'), `#!/bin/sh\n${slow}\nrm "$0"\nexec dd "$@"\n`, { mode: 0o755 })
    writeSleep(
      `[ ! -e ${at('slow')} ] || { exec 9<> ${at('copied')}; echo > ${at('ask')}; read -r _ <&9; tick 200; }`,
    )

    expect((await run()).said).toMatch(/^saved /)
    expect(readFileSync(at('uptime'), 'utf8')).toMatch(/^1000\./)
  })

  it('deletes what a machine without power left in the directory, but no backup that another one is writing', async () => {
    const [old, current] = [`${nameOf(3000)}.part`, `${nameOf(5)}.part`]
    store(old, current)
    utimesSync(at('folder', old), 0, 0)
    expect((await run()).exit).toBe(0)
    expect(stored()).toContain(current)
    expect(stored()).not.toContain(old)
  })

  it('continues the series after a replacement of the CA', async () => {
    writeFileSync(at('state', 'backup-authorities'), 'cafecafe\n')
    store(nameOf(60, 'cafecafe'))
    expect((await run()).said).toBe('')
  })

  it('is made although another one has a time in the future, which is reported', async () => {
    const future = nameOf(-60 * 24 * 365)
    store(future)

    const { exit, manifest } = await run()
    expect([exit, manifest?.cluster]).toEqual([1, 'prod'])
    expect(readFileSync(at('state', 'backup-problem'), 'utf8')).toContain(
      `${future} has a later time than this machine`,
    )
    expect(stored()).toContain(future)
  })

  it('reads from a follower that is up to date, and tries the others', async () => {
    const sourceOf = async (): Promise<unknown> => {
      for (const name of readdirSync(at('folder'))) rmSync(at('folder', name))
      return ((await run()).manifest?.etcd as { machine: string } | undefined)?.machine
    }

    writeFileSync(at('members', 'b'), statusOf(2, 1, 90))
    expect(await sourceOf()).toBe('c')

    writeFileSync(at('members', 'c.broken'), '')
    expect(await sourceOf()).toBe('b')

    writeFileSync(at('members', 'b'), statusOf(2, 1, 200, 'memberID:2 alarm:CORRUPT '))
    expect(await sourceOf()).toBe('a')

    for (const [i, name] of ['a', 'b', 'c'].entries()) {
      writeFileSync(at('members', name), statusOf(i + 1, 0, 100))
    }
    expect(await sourceOf()).toBeUndefined()
    expect(readFileSync(at('state', 'backup-problem'), 'utf8')).toContain(
      'no etcd member responds and has a leader',
    )
  })

  it('contains the files that flags name, and fails without them', async () => {
    const keys = at('pki', 'encryption.yaml')
    expect((await run({ FLAG_FILES: `encryption-provider-config=${keys}` })).said).toContain(
      `cannot read ${keys}`,
    )
    expect(stored()).toEqual([])

    writeFileSync(keys, 'secret')
    const { manifest } = await run({ FLAG_FILES: `encryption-provider-config=${keys}` })
    expect(manifest?.files).toMatchObject({ 'flags/encryption-provider-config': { bytes: 6 } })
  })

  it('names a change that was not completed, even if it was the first one', async () => {
    writeFileSync(at('etc', 'intended.json'), '{"generation":1}')
    expect((await run()).manifest?.files).toMatchObject({
      'applied.json': { bytes: 2 },
      'intended.json': { bytes: 16 },
    })

    for (const name of readdirSync(at('folder'))) rmSync(at('folder', name))
    for (const name of ['applied.json', 'certificates.json']) rmSync(at('etc', name))
    expect((await run()).manifest?.files).toMatchObject({
      'applied.json': { bytes: 16 },
      'certificates.json': { bytes: 3 },
    })
  })

  it('does not count as successful if the disk was too full to store why it failed', async () => {
    writeFileSync(at('state', 'backup-problem'), '')
    writeFileSync(at('backup'), '')
    expect(await observed()).toContain('outcome the last backup failed')
  })

  it('does not fill the disk, and leaves no keys behind', async () => {
    mkdirSync(at('state', 'backup.a1b2c3'))
    writeFileSync(at('bin', 'df'), "#!/bin/sh\nprintf 'Avail\\n900M\\n'\n")
    chmodSync(at('bin', 'df'), 0o755)
    expect((await run()).said).toContain('of free space for a backup, and has 900 MiB')
    expect(existsSync(at('state', 'backup.a1b2c3'))).toBe(false)

    rmSync(at('bin', 'df'))
    // Ended by systemd while it encrypts.
    writeFileSync(at('bin', 'age'), '#!/bin/sh\nkill -TERM $PPID\nsleep 0.2\n')
    expect((await run()).exit).toBe(143)
    expect(readdirSync(at('state')).filter((name) => name.startsWith('backup.'))).toEqual([])
  })
})
