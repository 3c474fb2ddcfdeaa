import { createHash, generateKeyPairSync } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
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
 * A fake etcdctl. `$MEMBERS/NAME` has the status of a member, as etcdctl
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

const renderStatus = (id: number, leader: number, revision: number, errors = ''): string =>
  `"ClusterID" : 1\n"MemberID" : ${id}\n"Revision" : ${revision}\n"RaftTerm" : 2\n"Version" : "3.6.16"\n"DBSize" : 1000\n"Leader" : ${leader}\n"IsLearner" : false\n"Errors" : [${errors}]\n`

const root = mkdtempSync(join(tmpdir(), 'quorate-scheduled-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))
const tempPath = (...names: string[]): string => join(root, ...names)
const id = createHash('sha256').update('-END CERTIFICATE-\n').digest('hex').slice(0, 8)

const buildBackupName = (ageMinutes: number, ca = id): string =>
  `prod-${new Date(Date.now() - ageMinutes * 60_000).toISOString().slice(0, 19).replace(/[-:]/g, '')}Z-${ca}.tar.gz.age`

const listStoredFiles = (): string[] =>
  readdirSync(tempPath('folder'))
    .filter((name) => !name.endsWith('.scheduled'))
    .sort()

/** Stores files as a scheduled backup does: each archive gets a `.scheduled` marker. */
const store = (...names: string[]): void => {
  for (const name of names) {
    for (const file of [name, ...(name.endsWith('.age') ? [`${name}.scheduled`] : [])]) {
      writeFileSync(tempPath('folder', file), '')
    }
  }
}

const run = async (
  overrides: Record<string, string> = {},
): Promise<{ exit: number; output: string; manifest?: Record<string, unknown> }> => {
  const script = guestFile('services/backup.sh')
    .replace('/etc/kubernetes/pki', tempPath('pki'))
    .replace('/etc/kubernetes/encryption-keys.json', tempPath('encryption-keys.json'))
    .replace('/var/lib/quorate', tempPath('state'))
    .replaceAll('/etc/quorate', tempPath('etc'))
    .replace('/usr/local/libexec/quorate/backup-directory', `sh ${tempPath('backup-directory')}`)
    .replace('/proc/uptime', tempPath('uptime'))

  writeFileSync(tempPath('backup'), script)
  writeFileSync(tempPath('backup-directory'), guestFile('services/backup-directory.sh'))
  const settings = {
    FOLDER: tempPath('folder'),
    EVERY_HOURS: '6',
    KEEP: '3',
    RECIPIENTS: 'age1x',
    CLUSTER: 'prod',
    PLACE: 'lab',
    ...overrides,
  }

  const baseEnv = {
    KUBERNETES: 'v1.36.3',
    QUORATE: '1',
    ETCD: 'a b c',
    MEMBERS: tempPath('members'),
    PATH: `${tempPath('bin')}:${process.env.PATH}`,
  }

  const assignments = Object.entries({ ...baseEnv, ...settings }).map((pair) => pair.join('='))
  const { exit, stdout, stderr } = await runProcess(
    ['env', ...assignments, 'sh', tempPath('backup')],
    {
      allowFailure: true,
    },
  )
  const savedName = /saved (\S+?):/.exec(stdout)?.[1]
  const text =
    savedName &&
    (await runProcess(['tar', 'xzOf', tempPath('folder', savedName), 'backup.json'])).stdout

  return { exit, output: stdout + stderr, ...(text ? { manifest: JSON.parse(text) } : {}) }
}

/** Runs `script` in each pause of the backup. There, `tick SECONDS` advances its clock. */
const writeSleep = (script: string): void => {
  const tick = `tick() { read -r now _ < ${tempPath('uptime')}; echo "$((\${now%.*} + $1)).00 0.00" > ${tempPath('uptime')}; }`
  writeFileSync(tempPath('bin', 'sleep'), `#!/bin/sh\n${tick}\n${script}\nexec /bin/sleep "$@"\n`, {
    mode: 0o755,
  })
}

/** What `quorate check` learns from a control plane. */
const observeLastBackup = async (ownFolder = ''): Promise<string> => {
  const parameters = { config: tempPath('backup'), own_folder: ownFolder }
  const stdin = guestScript('observe/last-backup.sh', parameters).replaceAll(
    '/var/lib/quorate',
    tempPath('state'),
  )

  return (await runProcess(['sh'], { stdin })).stdout
}

beforeEach(() => {
  rmSync(root, { recursive: true, force: true })
  for (const name of ['folder', 'state', 'etc', 'members', 'bin', 'pki/etcd']) {
    mkdirSync(tempPath(name), { recursive: true })
  }

  const { privateKey } = generateKeyPairSync('ed25519')
  const key = String(privateKey.export({ type: 'pkcs8', format: 'pem' }))
  for (const name of ['ca', 'etcd/ca', 'front-proxy-ca']) {
    writeFileSync(tempPath('pki', `${name}.crt`), '-END CERTIFICATE-\n')
    writeFileSync(tempPath('pki', `${name}.key`), key)
  }

  // The clock of the script stands still, unless a test sets it.
  writeFileSync(tempPath('uptime'), '0.00 0.00\n')
  for (const name of ['sa.key', 'sa.pub']) writeFileSync(tempPath('pki', name), key)
  for (const name of ['applied.json', 'certificates.json']) {
    writeFileSync(tempPath('etc', name), '{}')
  }

  writeFileSync(tempPath('etc', 'backup-recipient'), 'age1cluster\n')

  // Encryption has its own tests with the real binary.
  writeFileSync(tempPath('bin', 'age'), `#!/bin/sh\necho "$*" > ${tempPath('recipients')}\ncat\n`)
  writeFileSync(tempPath('bin', 'etcdctl'), etcdctl)
  for (const name of ['age', 'etcdctl']) chmodSync(tempPath('bin', name), 0o755)
  for (const [i, name] of ['a', 'b', 'c'].entries()) {
    writeFileSync(tempPath('members', name), renderStatus(i + 1, 1, 100))
  }
})

// Each run starts about fifty processes.
describe('a scheduled backup', () => {
  it('has the keys of Secrets, and is not saved if they change during the snapshot', async () => {
    const keys = tempPath('encryption-keys.json')
    writeFileSync(keys, 'first')
    writeFileSync(
      tempPath('bin', 'etcdctl'),
      etcdctl.replace('printf data > etcd.db;', `printf next > ${keys}; $&`),
    )

    expect(await run()).toMatchObject({
      exit: 1,
      output: expect.stringContaining('the keys for Secrets changed'),
    })
    expect((await run()).manifest).toMatchObject({
      files: { 'encryption-keys.json': { bytes: 4 } },
    })
  })

  it('is created if none is recent, and replaces the oldest ones of this cluster only', async () => {
    const foreignBackups = [
      buildBackupName(60, 'deadbeef'),
      buildBackupName(9000, 'deadbeef'),
      buildBackupName(9100, 'deadbeef'),
    ]
    const clusterBackups = [2000, 1600, 1200, 800].map((age) => buildBackupName(age))
    const markerSuffix = '.proven-20261217T101502Z'
    store(...foreignBackups, ...clusterBackups, clusterBackups[3] + markerSuffix)

    const { exit, manifest, output } = await run()
    expect(exit, output).toBe(0)
    expect(manifest).toMatchObject({
      cluster: 'prod',
      etcd: { revision: 100, objects: 42, hash: 'ff' },
    })
    expect(listStoredFiles()).toEqual(expect.arrayContaining(foreignBackups))
    expect(listStoredFiles().filter((name) => !foreignBackups.includes(name))).toHaveLength(4)
    expect(listStoredFiles()).toContain(clusterBackups[3] + markerSuffix)
    expect(readdirSync(tempPath('folder')).join()).not.toContain(clusterBackups[0])
    expect(
      parseBackupName(readFileSync(tempPath('state', 'newest-backup'), 'utf8').trim())?.cluster,
    ).toBe('prod')
    expect(await observeLastBackup()).toMatch(
      /^since \d+\nnewest \d+\nproven 1797502502\noutcome ok\n$/,
    )
    expect((await run()).output).toBe('')
    expect(readdirSync(tempPath('state')).sort()).toEqual([
      'backup-authorities',
      'backup-mount',
      'newest-backup',
      'proven-backup',
    ])
  })

  it.each([
    ['age1x,age1y', '-r age1x -r age1y -r age1cluster\n'],
    ['', '-r age1cluster\n'],
    ['age1pq1x', '-r age1pq1x\n'],
  ])('is encrypted for the recipients "%s" and the cluster', async (RECIPIENTS, flags) => {
    expect((await run({ RECIPIENTS })).exit).toBe(0)
    expect(readFileSync(tempPath('recipients'), 'utf8')).toBe(flags)
  })

  it('creates the default directory, but not that of the owner', async () => {
    rmSync(tempPath('folder'), { recursive: true })
    expect((await run()).output).toContain('does not exist')
    expect(existsSync(tempPath('folder'))).toBe(false)

    expect((await run({ OWN_FOLDER: 'yes' })).output).toMatch(/^saved /)
    expect(statSync(tempPath('folder')).mode & 0o777).toBe(0o700)
  })

  it('is missed if somebody deletes it from the default directory', async () => {
    await run({ OWN_FOLDER: 'yes' })
    expect(await observeLastBackup(tempPath('folder'))).not.toContain('vanished')
    expect(await observeLastBackup(tempPath('next-folder'))).not.toContain('vanished')

    rmSync(tempPath('folder'), { recursive: true })
    expect(await observeLastBackup(tempPath('folder'))).toMatch(/^vanished prod-/m)
  })

  it('waits for the first build, but not for ever', async () => {
    rmSync(tempPath('etc', 'applied.json'))
    writeFileSync(tempPath('etc', 'backup'), '')
    expect(await run()).toEqual({ exit: 0, output: '' })

    utimesSync(tempPath('etc', 'backup'), 0, 0)
    expect((await run()).output).toContain('no record of the cluster file')
  })

  describe('in the default directory of a host with a disk of 100,000 MiB', () => {
    const reserveMiB = 15_000 + 1024
    const backups = [2000, 1600, 1200].map((age) => buildBackupName(age))

    /** Each stored backup has 100 MiB. */
    const runWithFreeSpace = (freeMiB: number): ReturnType<typeof run> => {
      store(...backups)
      for (const name of backups) truncateSync(tempPath('folder', name), 100 * 1024 ** 2)

      const count = `$(ls ${tempPath('folder')} | grep -c 'age$')`
      const df = `case $2 in *size) echo 100000M ;; *) echo $((${freeMiB + 300} - 100 * ${count}))M ;; esac`
      writeFileSync(tempPath('bin', 'df'), `#!/bin/sh\n${df}\n`, { mode: 0o755 })

      return run({ OWN_FOLDER: 'yes', PLACE: 'hosts', KEEP: '8' })
    }

    it.each([
      [0, 3],
      [1, 2],
      [200, 1],
    ])('if %i MiB are missing, keeps %i earlier backups', async (missingMiB, count) => {
      expect((await runWithFreeSpace(reserveMiB - missingMiB)).exit).toBe(0)
      expect(listStoredFiles().slice(0, -1)).toEqual(backups.slice(-count))
    })

    it('deletes nothing if only the newest backup would make enough room', async () => {
      expect((await runWithFreeSpace(reserveMiB - 201)).output).toContain('of free space')
      expect(listStoredFiles()).toEqual(backups)
    })
  })

  it('neither deletes nor counts manual backups', async () => {
    const manualBackups = [buildBackupName(9000), buildBackupName(8000), buildBackupName(10)]
    for (const name of manualBackups) writeFileSync(tempPath('folder', name), '')

    const old = buildBackupName(7000)
    store(old)
    expect((await run({ KEEP: '1' })).output).toMatch(/^saved /)
    expect(listStoredFiles()).toEqual(expect.arrayContaining(manualBackups))
    expect(listStoredFiles()).not.toContain(old)
  })

  it('keeps the newest backups that were restored as a test, however old they are', async () => {
    const [first, second, untested] = [9000, 8000, 7000].map((age) => buildBackupName(age))
    const markerSuffix = '.proven-20261217T101502Z'
    store(first, first + markerSuffix, second, second + markerSuffix, untested)
    expect((await run({ KEEP: '1' })).exit).toBe(0)
    expect(listStoredFiles().slice(0, -1)).toEqual([second, second + markerSuffix])
  })

  it.each(['find', 'dd', 'mv'])(
    'gives up if %s hangs in the directory, reports it, and runs again later',
    async (command) => {
      // Like a mount that hangs, a pipe without a writer blocks the process in the kernel.
      await runProcess(['mkfifo', tempPath('pipe')])
      writeFileSync(
        tempPath('bin', command),
        `#!/bin/sh\n: > ${tempPath('hangs')}\nread -r _ < ${tempPath('pipe')}\n`,
        { mode: 0o755 },
      )

      writeSleep(`[ ! -e ${tempPath('hangs')} ] || tick 100`)
      expect((await run()).exit).toBe(1)
      expect(await observeLastBackup()).toContain(
        `outcome ${tempPath('folder')} has not responded for 300 seconds`,
      )

      rmSync(tempPath('bin', 'sleep'))
      expect(readdirSync(tempPath('state')).filter((name) => name.startsWith('backup.'))).toEqual(
        [],
      )

      rmSync(tempPath('bin', command))
      expect((await run()).output).toMatch(/^saved /)
      expect(await observeLastBackup()).toContain('outcome ok')
    },
  )

  it('waits for a slow directory as long as data is written', async () => {
    // In each pause of the script, 200 seconds pass and dd copies one line.
    await runProcess(['mkfifo', tempPath('ask'), tempPath('copied')])
    const slow = `exec 8<> ${tempPath('ask')} 9<> ${tempPath('copied')}; : > ${tempPath('slow')}
for i in 1 2 3 4 5; do read -r _ <&8; [ $i != 5 ] || rm ${tempPath('slow')}; echo >&9; done`
    writeFileSync(tempPath('bin', 'dd'), `#!/bin/sh\n${slow}\nrm "$0"\nexec dd "$@"\n`, {
      mode: 0o755,
    })
    writeSleep(
      `[ ! -e ${tempPath('slow')} ] || { exec 9<> ${tempPath('copied')}; echo > ${tempPath('ask')}; read -r _ <&9; tick 200; }`,
    )

    expect((await run()).output).toMatch(/^saved /)
    expect(readFileSync(tempPath('uptime'), 'utf8')).toMatch(/^1000\./)
  })

  it('deletes a partial file left by a power loss, but not one that is still being written', async () => {
    const [old, current] = [`${buildBackupName(3000)}.part`, `${buildBackupName(5)}.part`]
    store(old, current)
    utimesSync(tempPath('folder', old), 0, 0)
    expect((await run()).exit).toBe(0)
    expect(listStoredFiles()).toContain(current)
    expect(listStoredFiles()).not.toContain(old)
  })

  it('continues the series after a replacement of the CA', async () => {
    writeFileSync(tempPath('state', 'backup-authorities'), 'cafecafe\n')
    store(buildBackupName(60, 'cafecafe'))
    expect((await run()).output).toBe('')
  })

  it('is created although another one has a time in the future, which is reported', async () => {
    const future = buildBackupName(-60 * 24 * 365)
    store(future)

    const { exit, manifest } = await run()
    expect([exit, manifest?.cluster]).toEqual([1, 'prod'])
    expect(readFileSync(tempPath('state', 'backup-problem'), 'utf8')).toContain(
      `${future} has a later time than this machine`,
    )
    expect(listStoredFiles()).toContain(future)
  })

  it('reads from a follower that is up to date, and tries the others', async () => {
    const getSnapshotSource = async (): Promise<unknown> => {
      for (const name of readdirSync(tempPath('folder'))) rmSync(tempPath('folder', name))
      return ((await run()).manifest?.etcd as { machine: string } | undefined)?.machine
    }

    writeFileSync(tempPath('members', 'b'), renderStatus(2, 1, 90))
    expect(await getSnapshotSource()).toBe('c')

    writeFileSync(tempPath('members', 'c.broken'), '')
    expect(await getSnapshotSource()).toBe('b')

    writeFileSync(tempPath('members', 'b'), renderStatus(2, 1, 200, 'memberID:2 alarm:CORRUPT '))
    expect(await getSnapshotSource()).toBe('a')

    for (const [i, name] of ['a', 'b', 'c'].entries()) {
      writeFileSync(tempPath('members', name), renderStatus(i + 1, 0, 100))
    }
    expect(await getSnapshotSource()).toBeUndefined()
    expect(readFileSync(tempPath('state', 'backup-problem'), 'utf8')).toContain(
      'no etcd member responds and has a leader',
    )
  })

  it('contains the files that flags name, and fails without them', async () => {
    const keys = tempPath('pki', 'encryption.yaml')
    expect((await run({ FLAG_FILES: `encryption-provider-config=${keys}` })).output).toContain(
      `cannot read ${keys}`,
    )
    expect(listStoredFiles()).toEqual([])

    writeFileSync(keys, 'secret')
    const { manifest } = await run({ FLAG_FILES: `encryption-provider-config=${keys}` })
    expect(manifest?.files).toMatchObject({ 'flags/encryption-provider-config': { bytes: 6 } })
  })

  it('names a change that was not completed, even if it was the first one', async () => {
    writeFileSync(tempPath('etc', 'intended.json'), '{"generation":1}')
    expect((await run()).manifest?.files).toMatchObject({
      'applied.json': { bytes: 2 },
      'intended.json': { bytes: 16 },
    })

    for (const name of readdirSync(tempPath('folder'))) rmSync(tempPath('folder', name))
    for (const name of ['applied.json', 'certificates.json']) rmSync(tempPath('etc', name))
    expect((await run()).manifest?.files).toMatchObject({
      'applied.json': { bytes: 16 },
      'certificates.json': { bytes: 3 },
    })
  })

  it('does not count as successful if the disk was too full to store why it failed', async () => {
    writeFileSync(tempPath('state', 'backup-problem'), '')
    writeFileSync(tempPath('backup'), '')
    expect(await observeLastBackup()).toContain('outcome the last backup failed')
  })

  it('is not written to the local disk if the last one was on a mount', async () => {
    writeFileSync(tempPath('state', 'backup-mount'), `${tempPath('folder')}\n${root}\n`)

    expect((await run()).exit).toBe(1)
    expect(listStoredFiles()).toEqual([])
    expect(await observeLastBackup()).toContain('is not mounted, but was at the last backup')
  })

  it('does not fill the disk, and leaves no keys behind', async () => {
    mkdirSync(tempPath('state', 'backup.a1b2c3'))
    writeFileSync(tempPath('bin', 'df'), "#!/bin/sh\nprintf 'Avail\\n900M\\n'\n")
    chmodSync(tempPath('bin', 'df'), 0o755)
    expect((await run()).output).toContain('of free space for a backup, and has 900 MiB')
    expect(existsSync(tempPath('state', 'backup.a1b2c3'))).toBe(false)

    rmSync(tempPath('bin', 'df'))
    // Terminated by systemd while it encrypts.
    writeFileSync(tempPath('bin', 'age'), '#!/bin/sh\nkill -TERM $PPID\nsleep 0.2\n')
    expect((await run()).exit).toBe(143)
    expect(readdirSync(tempPath('state')).filter((name) => name.startsWith('backup.'))).toEqual([])
  })
})
