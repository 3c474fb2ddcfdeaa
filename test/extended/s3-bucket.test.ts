import { randomBytes } from 'node:crypto'
import { mkdir, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { openBackupLocation } from '../../src/backup/location.js'
import { S3Client } from '../../src/client/s3.js'
import { findS3Access } from '../../src/client/s3-access.js'
import { dialDirectly } from '../../src/machine/dial.js'
import { runProcess } from '../../src/machine/process.js'
import type { BackupSettings, Cluster } from '../../src/model/cluster.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { guestFile } from '../../src/package.js'
import { backupServerFiles } from '../../src/pki/backup-server.js'
import { findS3ServerBinary, S3Server } from '../backup/support/s3-server.js'
import { demo } from '../support/demo.js'
import { killChildProcess } from '../support/kill-child.js'

const binary = findS3ServerBinary()
const mebibyte = 1024 ** 2
const content = randomBytes(20 * mebibyte + 7)

/** Yields the content in pieces that do not align with the parts of an upload. */
async function* streamContent(): AsyncGenerator<Uint8Array> {
  for (let offset = 0; offset < content.length; offset += 3 * mebibyte + 1) {
    yield content.subarray(offset, offset + 3 * mebibyte + 1)
  }
}

describe.skipIf(!binary)('a bucket on a real server', () => {
  let server: S3Server
  let storageDir = ''
  beforeAll(async () => {
    server = await S3Server.start(binary ?? '')
    storageDir = join(server.directory, 'data', server.bucket, 'prod')
  })
  afterAll(() => server.stop())
  beforeEach(() => {
    Object.assign(process.env, server.variables)
    server.cut = { afterBytes: 0, times: 0 }
  })

  const openLocation = (directory = 's3://backups/prod') => openBackupLocation(directory)

  const describeFailure = async (work: Promise<unknown>): Promise<string> => {
    const { code, data } = await work.then(
      () => ({ code: 'no error', data: {} }),
      (error) => error.problem ?? { code: String(error), data: {} },
    )

    return `${code} ${data?.reason}`
  }

  const withClient = async <T>(work: (client: S3Client) => Promise<T>): Promise<T> => {
    const client = new S3Client(await findS3Access(), server.bucket, dialDirectly)
    return work(client).finally(() => client.close())
  }

  const listUploads = async (): Promise<string[]> =>
    (await withClient((client) => client.uploads('prod/')))
      .map(({ key }) => key.replace('prod/', ''))
      .sort()

  /** Begins an upload. Call the returned function to end it. */
  const startUpload = async (name: string): Promise<() => Promise<void>> => {
    let [end, markStarted] = [(): void => {}, (): void => {}]
    const [ended, hasBegun] = [
      new Promise<void>((resolve) => (end = resolve)),
      new Promise<void>((resolve) => (markStarted = resolve)),
    ]

    // biome-ignore lint/correctness/useYield: it ends without a part.
    async function* emptyBody(): AsyncGenerator<Uint8Array> {
      markStarted()
      await ended
    }

    const upload = withClient((client) => client.upload(`prod/${name}`, emptyBody())).catch(
      () => undefined,
    )
    await hasBegun

    return async () => {
      end()
      await upload
    }
  }

  /** The server reports the modification time of an upload's directory as its start time. */
  const backdateUploads = async (): Promise<void> => {
    const uploadsDir = join(server.directory, 'data', server.bucket, '.sgwtmp')
    const weekAgo = Date.now() / 1000 - 7 * 86_400
    for (const name of await readdir(uploadsDir, { recursive: true })) {
      await utimes(join(uploadsDir, name), weekAgo, weekAgo)
    }
  }

  it('keeps a backup that was uploaded in parts', async () => {
    expect(await openLocation().list()).toEqual([])
    expect(await openLocation().write('one.age', streamContent())).toBe(content.length)
    expect(await openLocation('s3://backups/prod/').list()).toEqual([
      { name: 'one.age', bytes: content.length },
    ])

    const parts: Uint8Array[] = []
    for await (const part of openLocation().read('one.age')) parts.push(part)
    expect(Buffer.concat(parts).equals(content)).toBe(true)

    await openLocation().remove('one.age')
    expect(await openLocation().list()).toEqual([])
  })

  it('retries after a dropped connection, and leaves no partial backup after a failure', async () => {
    // While the first connection is established.
    server.cut = { afterBytes: 1, times: 1 }
    expect(await openLocation().list()).toEqual([])

    server.cut = { afterBytes: 5 * mebibyte, times: 1 }
    expect(await openLocation().write('two.age', streamContent())).toBe(content.length)

    await openLocation().remove('two.age')
    server.cut = { afterBytes: 5 * mebibyte, times: 100 }
    expect(await describeFailure(openLocation().write('three.age', streamContent()))).toMatch(
      new RegExp(`^${problemCodes['backup-bucket-unusable']} connection `),
    )
    expect(await openLocation().list()).toEqual([])
  })

  it('names the reason if it cannot be used', async () => {
    const code = problemCodes['backup-bucket-unusable']
    expect(await describeFailure(openLocation('s3://other/prod').prepare())).toBe(
      `${code} The specified bucket does not exist`,
    )

    process.env.AWS_SECRET_ACCESS_KEY = 'wrong'
    expect(await describeFailure(openLocation().prepare())).toMatch(
      /request signature we calculated does not match/,
    )

    process.env.AWS_ACCESS_KEY_ID = 'stranger'
    expect(await describeFailure(openLocation().prepare())).toMatch(/access key/)

    process.env.AWS_CA_BUNDLE = '/etc/ssl/certs/ca-certificates.crt'
    expect(await describeFailure(openLocation().prepare())).toMatch(/certificate/)

    delete process.env.AWS_ACCESS_KEY_ID
    process.env.AWS_SHARED_CREDENTIALS_FILE = '/nowhere'
    expect(await describeFailure(openLocation().prepare())).toContain(
      'no credentials: set AWS_ACCESS_KEY_ID',
    )

    delete process.env.AWS_SHARED_CREDENTIALS_FILE
  })

  it('is used by control planes with curl', async () => {
    const credentialsFile = join(server.directory, 'credentials')
    const profile = {
      aws_access_key_id: server.accessKeyId,
      aws_secret_access_key: server.secretAccessKey,
    }
    const settings = { ...profile, endpoint_url: server.endpoint, ca_bundle: server.caFile }

    const write = (values: Record<string, string>): Promise<void> =>
      writeFile(
        credentialsFile,
        `[default]\n${Object.entries(values)
          .map((pair) => `${pair.join(' = ')}\n`)
          .join('')}`,
        { mode: 0o600 },
      )

    await write(settings)
    const backup: BackupSettings = {
      folder: 's3://backups/prod',
      everyHours: 6,
      keep: 3,
      recipients: [],
      credentialsFile,
    }

    const cluster: Cluster = { ...demo, backup }
    const script = join(server.directory, 'backup-bucket')
    const config = join(server.directory, 'server')
    const text = guestFile('services/backup-bucket.sh')
    await writeFile(script, text)

    const run = async (...args: string[]): Promise<string> => {
      const files = await backupServerFiles(cluster)
      expect(files[0]).toMatchObject({ path: '/etc/quorate/backup-server', mode: 0o600 })

      const ca = `cacert = "${server.caFile}"`
      await writeFile(config, String(files[0]?.content).replace(/cacert = .*/, ca))

      const environment = [`FOLDER=${backup.folder}`, `SERVER=${config}`]
      const { stdout, stderr } = await runProcess(['env', ...environment, 'sh', script, ...args], {
        allowFailure: true,
      })

      return stdout + stderr
    }

    const file = join(server.directory, 'prod-20261217T101502Z-1a2b3c4d.tar.gz.age')
    await writeFile(file, content)
    expect(await run('put', file)).toBe('')

    const isStored = async (): Promise<boolean> =>
      (await readFile(join(storageDir, basename(file)))).equals(content)

    expect(await isStored()).toBe(true)

    // In three parts. One of them is sent again.
    await rm(join(storageDir, basename(file)))
    await writeFile(script, text.replace('part=$((64 * 1048576))', 'part=$((8 * 1048576))'))
    server.cut = { afterBytes: 5 * mebibyte, times: 1 }
    expect(await run('put', file)).toBe('')
    expect([server.cut.times, await isStored()]).toEqual([0, true])

    await rm(join(storageDir, basename(file)))
    server.cut = { afterBytes: 5 * mebibyte, times: 100 }
    expect(await run('put', file)).toMatch(/^https:\/\/127.0.0.1:\d+: \w+/)

    server.cut = { afterBytes: 0, times: 0 }
    expect([await readdir(storageDir), await listUploads()]).toEqual([[], []])
    expect((await readdir(server.directory)).filter((name) => name.includes('.part'))).toEqual([])

    // Left by machines that were killed a week ago, and one that is still running.
    const [abandonedName, activeName] = [
      'prod-20261210T101502Z-1a2b3c4d.tar.gz.age',
      'prod-20261217T101501Z-1a2b3c4d.tar.gz.age',
    ]
    const finishers = [
      await startUpload(abandonedName),
      await startUpload('prod-20261210T101502Z-deadbeef.tar.gz.age'),
    ]

    await backdateUploads()
    finishers.push(await startUpload(activeName))
    expect(await run('put', file)).toBe('')
    expect(await listUploads()).toEqual(['prod-20261210T101502Z-deadbeef.tar.gz.age', activeName])

    await openLocation().prepare()
    expect(await listUploads()).toEqual([activeName])

    for (const end of finishers) await end()
    // More than one page of names.
    await mkdir(storageDir, { recursive: true })
    await Promise.all(
      Array.from({ length: 1100 }, (_, i) => writeFile(join(storageDir, `prod-${2000 + i}`), '')),
    )

    const names = (await run('names', 'prod-')).trim().split('\n')
    expect(names).toHaveLength(1101)
    expect(names).toEqual((await readdir(storageDir)).sort())
    expect(await openLocation().list()).toHaveLength(1101)
    expect(await run('delete', 'prod-2000')).toBe('')
    expect(await readdir(storageDir)).not.toContain('prod-2000')

    await write({ ...settings, aws_secret_access_key: 'wrong' })
    expect(await run('names', 'prod-')).toMatch(/request signature we calculated does not match/)

    await killChildProcess(server.process)
    expect(await run('names', 'prod-')).toMatch(/^https:\/\/127.0.0.1:\d+: \w+/)
  })
})
