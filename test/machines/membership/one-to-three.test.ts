import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { labPaths } from '../../../src/lab/paths.js'
import { clusters, ids, machine } from '../../support/lab/clusters.js'

const name = 't-growth'
const { state, file, run, ok, ssh, upTwice, down } = clusters(name)

const machines = [1, 2, 3].map((n) =>
  machine(`m-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
)

describe('one machine that becomes three, with a pool of one address', () => {
  const pool = { loadBalancer: { addressPool: ['10.99.0.200/32'] } }
  const singleFile = file(name, { ...pool, machines: machines.slice(0, 1) }, 'one')
  const grownFile = file(name, { ...pool, machines }, 'all')
  const { namespace } = labPaths(state, name)

  const requestWeb = (): string => {
    try {
      return execFileSync(
        'nsenter',
        [`--net=/run/netns/${namespace}`, 'curl', '-s', '-m', '1', 'http://10.99.0.200/'],
        {
          encoding: 'utf8',
        },
      )
    } catch {
      return ''
    }
  }

  it('starts alone', async () => {
    expect(ids(await upTwice(singleFile))).toContain('load-balancer/reached')
  })

  it('adds two members one after another, and keeps its data', async () => {
    await ok(['kubectl', '--file', singleFile, '--', 'create', 'namespace', 'kept'])
    await upTwice(grownFile)
    await ok(['kubectl', '--file', grownFile, '--', 'get', 'namespace', 'kept'])

    const members = await ssh(
      grownFile,
      'm-3',
      'cd /etc/kubernetes/pki/etcd; ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 etcdctl --cacert ca.crt --cert server.crt --key server.key member list',
    )

    expect(members.match(/, started, /g)).toHaveLength(3)
    expect(members).not.toContain(', true')
  })

  it('keeps the address reachable after the node that announced it has failed', async () => {
    const expose =
      'expose service probe --name=shop --type=LoadBalancer --port=80 --target-port=8080'
    await ok(['kubectl', '--file', grownFile, '--', '-n', 'quorate-system', ...expose.split(' ')])
    await expect.poll(requestWeb, { timeout: 30_000 }).toMatch(/^probe-/)

    const statusArgs = [
      'kubectl',
      '--file',
      grownFile,
      '--',
      '-n',
      'metallb-system',
      'get',
      'servicel2statuses',
      '-o',
      'jsonpath={.items[0].status.node}',
    ]

    // The record is updated whenever another node announces the address, as after adding machines.
    let announcer = ''
    for (let i = 0; i < 60 && announcer === ''; i++) {
      announcer = (await run(statusArgs)).out.trim()
      if (announcer === '') await sleep(500)
    }

    expect(announcer).not.toBe('')
    expect((await ok(['check', grownFile, '-o', 'wide'])).out).toContain('finds 10.99.0.200')

    await run(['ssh', '--file', grownFile, announcer, 'systemctl poweroff -ff'])
    const endMs = performance.now() + 60_000
    let consecutiveSuccesses = 0
    while (consecutiveSuccesses < 5 && performance.now() < endMs) {
      consecutiveSuccesses = requestWeb().startsWith('probe-') ? consecutiveSuccesses + 1 : 0
      await sleep(200)
    }

    expect(consecutiveSuccesses).toBe(5)
  })

  it('is removed', () => down(name))
})
