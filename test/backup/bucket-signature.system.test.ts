import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { AwsV4Signer } from 'aws4fetch'
import { expect, it, onTestFinished } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { packageFile } from '../../src/package.js'
import { backupServerFiles } from '../../src/pki/backup-server.js'
import { demo } from '../support/demo.js'

// With its prefix, a secret of 60 characters fills one block of HMAC. The RHEL family's sh is bash.
it.each([
  ['sh', 'a/b+c:"d\\n%s $e&ü', undefined],
  ['sh', 'x'.repeat(60), 'temporary/token+='],
  ['bash', 'x'.repeat(61), 'temporary/token+='],
])('signs in %s like aws4fetch, with the secret %s', async (shell, secret, sessionToken) => {
  const requests = []
  const server = createServer((request, response) => {
    requests.push(request)
    response.end()
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  const origin = `http://127.0.0.1:${server.address().port}`

  const dir = mkdtempSync(join(tmpdir(), 'quorate-signature-'))
  onTestFinished(() => {
    server.close()
    rmSync(dir, { recursive: true })
  })

  const backup = { folder: 's3://backups/prod', credentialsFile: join(dir, 'credentials') }
  writeFileSync(
    backup.credentialsFile,
    `[default]
aws_access_key_id = id
aws_secret_access_key = ${secret}
region = eu-west-1
endpoint_url = ${origin}/storage
${sessionToken ? `aws_session_token = ${sessionToken}` : ''}`,
  )
  const [{ content }] = await backupServerFiles({ ...demo, backup })
  writeFileSync(join(dir, 'server'), content)

  const settings = [`FOLDER=${backup.folder}`, `SERVER=${join(dir, 'server')}`]
  const script = packageFile('guest/services/backup-bucket.sh')
  await runProcess(['env', ...settings, shell, script, 'names', 'prod-'])

  const [{ url, headers }] = requests
  const signer = new AwsV4Signer({
    url: origin + url,
    headers: { 'x-amz-content-sha256': headers['x-amz-content-sha256'] },
    datetime: headers['x-amz-date'],
    service: 's3',
    region: 'eu-west-1',
    accessKeyId: 'id',
    secretAccessKey: secret,
    sessionToken,
  })

  expect(headers.authorization).toBe(await signer.authHeader())
})
