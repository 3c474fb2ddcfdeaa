import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { Event } from '../../../src/model/event.js'
import { clusters, ids, machine } from '../../support/lab/clusters.js'
import { createUserEtcd, startBalancer } from '../../support/lab/external-services.js'

const name = 't-external-parts'
const { state, cwd, file, run, ok, ssh, upTwice, down } = clusters(name)

describe("the user's own etcd and load balancer", () => {
  const { namespace } = labPaths(state, name)
  const addresses = ['10.99.0.15', '10.99.0.16', '10.99.0.17']

  it('are checked, used and not changed', async () => {
    const bundle = await ensureBundle({
      kubernetesVersion: defaults.kubernetesVersion,
      source: 'auto',
      emit: () => undefined,
    })

    const etcd = await createUserEtcd(join(cwd, 'etcd'), bundle.binaries.etcd ?? '', addresses)
    const { caFile, certFile, keyFile } = etcd
    const endpoints = addresses.map((address) => `https://${address}:2379`)

    const path = file(name, {
      endpoint: { address: '10.99.0.5' },
      balancer: 'external',
      etcd: { external: { endpoints, caFile, certFile, keyFile, prefix: '/blue' } },
      machines: [1, 2].map((n) => machine(`c-${n}`, 20 + n, ['control-plane', 'worker'])),
    })

    // Nothing listens there yet, so the check fails before a machine is changed.
    const firstRun = await run(['up', path])
    expect([firstRun.exit, firstRun.err + firstRun.out]).toEqual([
      expect.any(Number),
      expect.stringContaining('Q4024'),
    ])
    expect(firstRun.exit).not.toBe(0)

    etcd.start(namespace)
    const notes: string[] = []
    let isBalancerStarted = false

    const onEvent = (event: Event): void => {
      if (event.type === 'note') notes.push(event.text)
      // The load balancer is started only when quorate has printed its required settings.
      if (
        event.type === 'note' &&
        event.text.includes('your load balancer') &&
        !isBalancerStarted
      ) {
        isBalancerStarted = true
        startBalancer(namespace, join(cwd, 'balancer.log'), '10.99.0.5', [
          '10.99.0.21',
          '10.99.0.22',
        ])
      }
    }

    await ok(['up', path, '-o', 'events'], { onEvent })
    expect(notes.join('\n')).toMatch(/readyz[\s\S]*idle[\s\S]*hairpin/)

    const checks = ids(await upTwice(path))
    expect(checks).toEqual(
      expect.arrayContaining([
        'endpoint/from-nodes',
        'endpoint/all-servers',
        'etcd/members',
        'etcd/no-alarm',
      ]),
    )

    const keys = await ssh(
      path,
      'c-1',
      'cd /etc/kubernetes/pki; ETCDCTL_ENDPOINTS=https://10.99.0.15:2379 etcdctl --cacert etcd/ca.crt --cert apiserver-etcd-client.crt --key apiserver-etcd-client.key get / --prefix --keys-only --limit 2000 | cut -d/ -f2 | sort -u',
    )

    expect(keys.trim().split('\n').filter(Boolean)).toEqual(['blue'])
  })

  it('are removed', () => down(name))
})
