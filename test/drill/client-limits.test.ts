import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { clientLimitTable } from '../../src/drill/client-limits.js'
import { faultTable } from '../../src/drill/faults/table.js'
import { createLimits } from '../../src/drill/outage-limits.js'
import { nameRequests } from '../../src/drill/report/client-names.js'
import { example } from './faults/support/examples.js'
import { clusters, getFault, getMachines } from './support/cluster-kinds.js'

const getLimits = (cluster, id: string, victim: string, options = {}) =>
  createLimits(cluster, options).limitClients(getFault(id), getMachines(cluster, victim))

it('is documented', () => {
  const page = readFileSync(
    new URL('../../docs/reference/drill-limits.md', import.meta.url),
    'utf8',
  )

  for (const [client, { built, observed, kubeconfig }] of Object.entries(clientLimitTable)) {
    const cells = [built, observed, kubeconfig].map((rule) => rule.none ?? `**${rule.name}**`)
    expect(page).toContain(`\n| \`${client}\` | ${cells.join(' | ')} |\n`)

    for (const { name } of [built, observed, kubeconfig]) {
      if (name) expect(page).toContain(`\n| **${name}** | `)
    }
  }
})

it.each(Object.keys(clusters))(
  '%s: gives each client a limit or a reason in every fault',
  (kind) => {
    const cluster = clusters[kind]

    for (const { id } of faultTable) {
      for (const [client, { ms, because }] of Object.entries(getLimits(cluster, id, 'cp-1'))) {
        expect(ms === null || Number.isFinite(ms), `${id}: ${client}`).toBe(true)
        expect(because, `${id}: ${client}`).not.toBe('')
      }
    }
  },
)

it.each([
  ['built', 'etcd-leader-kill', 'cp-1', 'DNS', 5000],
  ['built', 'holder-power', 'lb-1', 'DNS', 5000],
  ['built', 'kubelet-stop', 'w-1', 'DNS', 0],
  ['built', 'worker-freeze', 'w-1', 'DNS', 23_500],
  ['built', 'worker-freeze', 'w-1', 'writes', 10_000],
  ['built', 'overload-disk', 'cp-1', 'writes', null],
  ['built', 'etcd-quota', 'cp-1', 'writes', null],
  ['built', 'coredns-all-kill', 'w-1', 'DNS', null],
  ['built', 'control-planes-lost', 'cp-1', 'new connection', null],
  ['built', 'apiservers-cut', 'cp-1', 'DNS', 0],
  ['observed', 'worker-power', 'w-1', 'DNS', 60_000],
  ['kubeconfig', 'worker-power', 'w-1', 'DNS', 60_000],
])('%s: %s of %s limits %s to %s ms', (kind, id, victim, client, ms) => {
  expect(getLimits(clusters[kind], id, victim)[client].ms).toBe(ms)
})

it('has only clients whose requests the reports can name', () => {
  for (const [client, rules] of Object.entries(clientLimitTable)) {
    const hasLimit = Object.values(rules).some((rule) => !rule.none)
    if (hasLimit) expect(nameRequests(client).one).not.toContain('"')
  }
})

it('allows for a new leader of the controllers if DNS loses a control plane', () => {
  expect(getLimits(clusters.kubeconfig, 'control-plane-power', 'cp-1').DNS.ms).toBeGreaterThan(
    80_000,
  )
})

it("gives DNS the operator's limit for applications", () => {
  const options = { maxApplicationOutageMs: 10_000 }
  expect(getLimits(clusters.kubeconfig, 'worker-power', 'w-1', options).DNS.ms).toBe(10_000)
})

it('expects no failover of clients that have no balancer', () => {
  const limits = getLimits(example('node-local'), 'control-plane-freeze', 'cp-1')
  expect(limits.writes.ms).toBeNull()
  expect(limits['Service from a pod'].ms).not.toBeNull()
})
