import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { withCorrections } from '../../bench/consequences/corrected.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { TestCa } from '../client/support/certificates.js'
import { EtcdCluster, etcdBinary, freePort } from '../client/support/etcd-cluster.js'
import { killChildProcess } from '../support/kill-child.js'
import {
  anonymousAuthDisabled,
  authentication,
  balancer,
  httpsCheck,
  listFileFindings,
  withCertificate,
} from './support/anonymous-files.js'

const binaries = { etcd: etcdBinary(), apiServer: apiServerBinary() }
const configuration = authentication(true, '/livez')

describe.skipIf(!binaries.etcd || !binaries.apiServer).each([
  ['--anonymous-auth=false', anonymousAuthDisabled],
  ['an AuthenticationConfiguration without /readyz', { 'authentication.yaml': configuration }],
])('the real haproxy in front of an API server with %s', (_, otherFiles) => {
  let etcdCluster: EtcdCluster
  let server: ApiServer
  let count = 0

  const save = (content: string): string => {
    const path = join(etcdCluster.directory, `file-${count++}`)
    writeFileSync(path, content)
    return path
  }

  const issueCertificate = async (ca: TestCa): Promise<string> => {
    const { cert, key } = await ca.leaf('health check')
    return save(`${cert}\n${key}\n`)
  }

  beforeAll(async () => {
    etcdCluster = await EtcdCluster.start(binaries.etcd ?? '', 1)
    const flags =
      otherFiles === anonymousAuthDisabled
        ? { 'anonymous-auth': 'false' }
        : { 'authentication-config': save(configuration) }

    server = await ApiServer.start(binaries.apiServer ?? '', etcdCluster, {
      'authorization-mode': 'RBAC',
      ...flags,
    })
  })

  afterAll(async () => {
    await server?.stop()
    await etcdCluster?.stop()
  })

  /**
   * Starts haproxy with every backend server pointing at the real API server. The returned function
   * polls the server states and the status of their last check, such as `UP 200`.
   */
  const startHaproxy = async (text: string, certificate = '') => {
    const socket = join(etcdCluster.directory, `socket-${count++}`)
    const localConfig = (certificate ? withCertificate(text, certificate) : text)
      .replace(/10\.0\.0\.\d:6443/g, `127.0.0.1:${server.port}`)
      .replace(':8443', `127.0.0.1:${await freePort()}`)

    const haproxy = spawn(
      '/usr/sbin/haproxy',
      ['-f', save(`global\n  stats socket ${socket}\n${localConfig}`)],
      { stdio: 'inherit' },
    )

    onTestFinished(() => killChildProcess(haproxy))

    const readStates = async (): Promise<string[]> => {
      const [names, ...rows] = (await readAll(connect(socket).end('show stat -1 4 -1\n')))
        .trim()
        .split('\n')
        .map((row) => row.split(','))

      return [
        ...new Set(
          rows.map((row) =>
            ['status', 'check_code'].map((name) => row[names.indexOf(name)]).join(' '),
          ),
        ),
      ]
    }

    return () => expect.poll(readStates, { timeout: 40_000 })
  }

  const applyCorrection = (check: string[]): string =>
    withCorrections(
      balancer(check),
      listFileFindings({ 'haproxy.cfg': balancer(check), ...otherFiles })[0].correction,
    )

  it('marks all servers as down with an anonymous check, as doctor says', async () => {
    const text = balancer(httpsCheck('/readyz'))
    expect(listFileFindings({ 'haproxy.cfg': text, ...otherFiles })).toMatchObject([
      { rule: 'haproxy/check-fails', severity: 'error' },
    ])

    await (await startHaproxy(text))().toEqual(['DOWN 401'])
  })

  it.each([[['option tcp-check']], [httpsCheck('/readyz')], [httpsCheck('/livez')]])(
    'keeps them up after the correction of %j',
    async (check) => {
      await (
        await startHaproxy(applyCorrection(check), await issueCertificate(etcdCluster.authority))
      )().toEqual(['UP 200'])
    },
  )

  it('keeps them up without a certificate, and with one that is not valid', async () => {
    for (const certificate of ['', await issueCertificate(await TestCa.make())]) {
      await (await startHaproxy(applyCorrection([]), certificate))().toEqual(['UP 401'])
    }
  })

  it('notices the loss of etcd after the correction', async () => {
    const expectStates = await startHaproxy(
      applyCorrection([]),
      await issueCertificate(etcdCluster.authority),
    )
    await expectStates().toEqual(['UP 200'])

    await etcdCluster.kill(0)
    await expectStates().toSatisfy((serverStates: string[]) =>
      serverStates.every((state) => state.startsWith('DOWN')),
    )
  })
})
