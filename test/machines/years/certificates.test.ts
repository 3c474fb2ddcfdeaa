import { request } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import type { CheckResult } from '../../../src/model/check.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { etcdWarnings } from '../../support/lab/etcd-warnings.js'
import { isReleaseRun } from '../../support/release-run.js'

/** The certificate lifetime in seconds, which stands for a year in this test. */
const yearS = 240
process.env.QUORATE_CERTIFICATE_LIFE = String(yearS)
const years = Number(process.env.QUORATE_TEST_YEARS ?? (isReleaseRun ? 10 : 3))

const name = 't-years'
const { state, file, ok, run, kubectl } = clusters(name)

const path = file(name, {
  machines: [
    ...[1, 2, 3].map((n) => machine(`m-${n}`, 20 + n, ['control-plane', 'etcd', 'balancer'])),
    machine('w-1', 31, ['worker']),
  ],
})

/**
 * A client that writes and reads, each time over a new connection. Its token has no certificate
 * that could expire.
 */
const createClient = async (): Promise<() => Promise<number>> => {
  await kubectl(path, 'create', 'configmap', 'years')
  await kubectl(path, 'create', 'role', 'years', '--verb=get,patch', '--resource=configmaps')
  await kubectl(
    path,
    'create',
    'rolebinding',
    'years',
    '--role=years',
    '--serviceaccount=default:default',
  )

  const token = (await kubectl(path, 'create', 'token', 'default', '--duration=24h')).out.trim()
  const config = parse((await ok(['kubeconfig', path])).out) as {
    clusters: { cluster: Record<string, string> }[]
  }
  const { server = '', 'certificate-authority-data': ca = '' } = config.clusters[0]?.cluster ?? {}
  let count = 0

  return () =>
    new Promise((resolve, reject) => {
      const headers = {
        authorization: `Bearer ${token}`,
        'content-type': 'application/merge-patch+json',
      }

      const options = {
        method: 'PATCH',
        agent: false,
        timeout: 5000,
        ca: Buffer.from(ca, 'base64'),
        headers,
      }

      const patchRequest = request(
        `${server}/api/v1/namespaces/default/configmaps/years`,
        options,
        (response) => {
          response.resume().on('end', () => resolve(response.statusCode ?? 0))
        },
      )

      patchRequest
        .on('error', reject)
        .on('timeout', () => patchRequest.destroy(new Error('no answer within 5 s')))
      patchRequest.end(JSON.stringify({ data: { count: String(++count) } }))
    })
}

/**
 * An API server keeps its connections to kubelets for up to five minutes after it has got a new
 * certificate (client-go). The previous one is normally valid for another 20 days, but here it
 * expires first. The kubelets then reject the checks that ask them through the API server.
 */
const reconnectMs = 5 * 60_000

const isRejectedByKubelet = ({ id, verdict, evidence }: CheckResult): boolean =>
  ['dns/upstreams', 'dns/nodes'].includes(id) &&
  verdict === 'Unknown' &&
  evidence.split('; ').every((finding) => finding.endsWith(': status 401: Unauthorized'))

it(
  `lives through ${years} years without an operator, and its users notice nothing`,
  async () => {
    await ok(['up', path])
    const write = await createClient()

    const attempt = (): Promise<string> =>
      write().then(
        (status) => (status === 200 ? '' : `HTTP ${status}`),
        (error: Error) => error.message,
      )

    const endMs = Date.now() + years * yearS * 1000
    const failures: string[] = []
    const failedChecks: string[] = []
    const shouldContinue = (): boolean =>
      Date.now() < endMs && failures.length + failedChecks.length === 0
    let [requests, retried] = [0, 0]

    const keepWriting = async (): Promise<void> => {
      while (shouldContinue()) {
        requests++
        const firstError = await attempt()
        const secondError = firstError && (await attempt())
        if (firstError) retried++
        if (secondError) {
          failures.push(
            `${new Date().toISOString()} ${firstError}, then ${secondError}\n${etcdWarnings(state)}`,
          )
        }

        await sleep(100)
      }
    }

    const keepChecking = async (): Promise<void> => {
      let lastPassMs = Date.now()

      while (shouldContinue()) {
        const { exit, out, err } = await run(['check', path, '-o', 'json'])
        const checks: CheckResult[] = out ? JSON.parse(out) : []
        const failed = checks.filter(({ verdict }) => verdict !== 'True')
        const awaitsReconnect =
          failed.length > 0 &&
          failed.every(isRejectedByKubelet) &&
          Date.now() - lastPassMs < reconnectMs

        if (exit === 0) lastPassMs = Date.now()
        else if (awaitsReconnect) console.log(`${new Date().toISOString()} ${failed[0]?.evidence}`)
        else {
          failedChecks.push(
            `${new Date().toISOString()} ${JSON.stringify(failed)}\n${err}${etcdWarnings(state)}`,
          )
        }

        await sleep(20_000)
      }
    }

    await Promise.all([keepWriting(), keepChecking()])
    console.log(`${requests} requests, ${retried} of them sent twice`)
    expect.soft(failures).toEqual([])
    expect(failedChecks).toEqual([])
  },
  (years * yearS + 600) * 1000,
)

it('starts again after a year without power', async () => {
  await ok(['up', path])
  for (const host of ['w-1', 'm-1', 'm-2', 'm-3']) {
    await run(['ssh', '--file', path, host, 'systemctl poweroff -ff'])
  }
  await sleep(yearS * 1000)

  expect((await run(['check', path])).exit).not.toBe(0)

  await ok(['up', path])
  await ok(['check', path])
})
