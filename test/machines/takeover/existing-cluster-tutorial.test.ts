import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { type Finding, getLongestOutageMs, seriousOutageMs } from '../../../src/doctor/finding.js'
import type { DrillReport, FaultReport } from '../../../src/drill/report/drill-report.js'
import { goOnWithKubeadm } from '../../support/kubeadm/go-on-with-kubeadm.js'
import { watchHolders } from '../../support/kubeadm/holders.js'
import { ownersCluster, waitOptions } from '../../support/kubeadm/owner.js'
import { started } from '../../support/lab/clusters.js'

/**
 * The steps of docs/tutorials/existing-cluster.md, on a cluster that kubeadm built. Each test needs
 * the one before.
 */
const { start, run, ends, ok, killedAt, expectUndisturbed, ...owner } = ownersCluster(
  'three',
  't-taken-over',
)

const name = 'shop'
const file = `${name}.yaml`
const balancers = ['lb-1', 'lb-2']
const logins = ['cp-1', ...balancers].map((host) => `root@${host}`)
const fault = 'apiserver-freeze'

beforeAll(start)

const drill = async (
  cluster: string,
): Promise<FaultReport & { exit: number; outageMs: number }> => {
  const directory = mkdtempSync(join(owner.cwd, 'drill-'))
  const { exit, out, err } = await run([
    'drill',
    cluster,
    '--only',
    fault,
    '--yes',
    name,
    '--out',
    directory,
  ])

  expect([0, 4], err).toContain(exit)

  const faultReport = (
    JSON.parse(readFileSync(join(directory, 'report.json'), 'utf8')) as DrillReport
  ).faults.find(({ id }) => id === fault)
  expect(faultReport, out).toMatchObject({
    effectProof: { proven: true },
    undoProof: { proven: true },
    safety: { verdict: 'valid' },
  })

  return {
    ...faultReport,
    exit,
    outageMs: faultReport.measured.find(({ probe }) => probe === 'new connection').spanMs,
  }
}

const hashHostFiles = (): Promise<string[]> =>
  Promise.all(
    owner.hosts.map((host) =>
      owner.sh(
        host.name,
        'find /etc /usr/local /opt /root /var/lib/quorate -xdev -type f -exec sha256sum {} + 2>&1 | sort -k2',
      ),
    ),
  )

let files: string[]
let predictions: Finding[]
let firstOutageMs: number

it('doctor predicts the outage', async () => {
  files = await hashHostFiles()
  const { findings } = JSON.parse(await ends(4, ['doctor', '--ssh', ...logins, '-o', 'json'])) as {
    findings: Finding[]
  }
  predictions = findings.filter(({ outages }) => outages?.some((outage) => outage.fault === fault))

  expect(predictions).toContainEqual(
    expect.objectContaining({
      severity: 'error',
      host: 'lb-1',
      at: expect.objectContaining({ file: '/etc/haproxy/haproxy.cfg' }),
    }),
  )
  expect(Math.max(...predictions.map(getLongestOutageMs))).toBeGreaterThanOrEqual(seriousOutageMs)
  expect(JSON.stringify(findings)).not.toContain('k8s-vip1')
})

it('a drill measures it, and leaves nothing behind', async () => {
  await ok('adopt', '--observe', ...logins, '--name', name)
  const { exit, outageMs, explainedBy } = await drill(name)
  firstOutageMs = outageMs
  expect(outageMs).toBeGreaterThanOrEqual(seriousOutageMs)
  expect(exit).toBe(4)
  expect(predictions.map(({ rule }) => rule)).toContain(explainedBy[0].rule)

  await vi.waitFor(
    async () => expect(await owner.kubectl('get namespaces -o name')).not.toContain('quorate'),
    waitOptions,
  )
  await vi.waitFor(expectUndisturbed, waitOptions)

  expect(await hashHostFiles()).toEqual(files)
})

it('adopt changes nothing on the hosts', async () => {
  await ok('adopt', ...logins, '--name', name)
  expect(await hashHostFiles()).toEqual(files)
})

it('apply takes it over, also if it is killed, without a restart of the application or two holders of the virtual IP', async () => {
  const stopWatching = watchHolders(owner, balancers)
  for (const step of ['takeover/files/', 'takeover/balancers', 'control-plane/start/']) {
    await killedAt(['apply', file], started(step))
  }

  const { clients } = JSON.parse(await ok('apply', file, '-o', 'json'))
  const holders = stopWatching()
  const dns = clients.find((client) => client.name === 'DNS')
  console.log(
    `DNS: ${dns.failed} of ${dns.requests} queries failed, for at most ${dns.longestMs} ms`,
  )

  expect(dns.failed).toBeLessThan(dns.requests / 100)

  const listCreationTimes = async (app: string): Promise<number[]> =>
    JSON.parse(await owner.kubectl(`-n kube-system get pods -l k8s-app=${app} -o json`))
      .items.filter(({ metadata }) => !metadata.deletionTimestamp)
      .map(({ metadata }) => Date.parse(metadata.creationTimestamp))

  // Both are replaced. A node without kube-proxy would not find the new CoreDNS pods.
  expect(Math.min(...(await listCreationTimes('kube-dns')))).toBeGreaterThanOrEqual(
    Math.max(...(await listCreationTimes('kube-proxy'))),
  )
  expect(holders[0]).toBe('lb-1')
  expect(holders).not.toContain('lb-1+lb-2')
  await expectUndisturbed()
  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({ changed: 0 })

  await ok('doctor', '--ssh', ...logins)
})

it('a second drill shows an outage at least five times shorter', async () => {
  const { outageMs } = await drill(file)
  console.log(`outage of ${fault}: ${firstOutageMs} ms before, ${outageMs} ms after`)
  expect(5 * outageMs).toBeLessThanOrEqual(firstOutageMs)
  await vi.waitFor(expectUndisturbed, waitOptions)
})

it('the user can continue with plain kubeadm', async () => {
  await goOnWithKubeadm(owner.sh)
  await vi.waitFor(expectUndisturbed, waitOptions)
})
