import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { guestFile } from '../../src/package.js'

/** Lists two keys a page, like ListObjectsV2 of S3. */
const renderListPage = (keys: readonly string[], query: URLSearchParams): string => {
  const [prefix, after] = [
    query.get('prefix') ?? '',
    query.get('continuation-token') ?? query.get('start-after') ?? '',
  ]
  const isDirect = (key: string): boolean =>
    !query.has('delimiter') || !key.slice(prefix.length).includes('/')

  const remainingKeys = keys.filter((key) => key.startsWith(prefix) && isDirect(key) && key > after)
  const page = remainingKeys.slice(0, 2)
  const next =
    remainingKeys.length > 2
      ? `<IsTruncated>true</IsTruncated><NextContinuationToken>${page[1]}</NextContinuationToken>`
      : ''

  return `<ListBucketResult>${page.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('')}${next}</ListBucketResult>`
}

it('finishes listing backups in a bucket that has directories with the same prefix', async () => {
  const backupNames = ['prod-20261217T1', 'prod-20261218T1', 'prod-20261219T1']
  const keys = [...backupNames, 'prod-logs/a.gz', 'prod-logs/b.gz', 'prod-logs/c.gz']
  let requests = 0
  const server = createServer((request, response) => {
    response.statusCode = ++requests > 10 ? 403 : 200
    response.end(renderListPage(keys, new URL(request.url ?? '', 'http://s3').searchParams))
  })

  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const dir = mkdtempSync(join(tmpdir(), 'quorate-names-'))
  onTestFinished(() => {
    server.close()
    rmSync(dir, { recursive: true, force: true })
  })
  writeFileSync(
    join(dir, 'server'),
    `# http://127.0.0.1:${(server.address() as AddressInfo).port}\n`,
  )

  writeFileSync(join(dir, 'script'), guestFile('services/backup-bucket.sh'))
  const settings = ['FOLDER=s3://backups', `SERVER=${join(dir, 'server')}`]
  const { stdout, stderr } = await runProcess(
    ['env', ...settings, 'sh', join(dir, 'script'), 'names', 'prod-'],
    { allowFailure: true },
  )

  expect(stdout + stderr).toBe(`${backupNames.join('\n')}\n`)
})
