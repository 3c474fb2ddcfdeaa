import { describe, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { findLocalKernelWithoutQueue } from '../../../src/preflight/queue.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

const machines = [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker'])]
const lacksQueue = (await findLocalKernelWithoutQueue()) !== undefined

describe('a lab that rejects NetworkPolicies', () => {
  inOrder()
  const name = 't-policies'
  const lab = clusters(name)
  const fileWith = (networkPolicies) =>
    lab.file(name, {
      machines,
      ...(networkPolicies === undefined ? {} : { addons: { networkPolicies } }),
    })

  // On a kernel without queues, the file does not have to say so.
  const rejecting = lacksQueue ? undefined : 'reject'
  const policy = lab.write(
    'policy',
    JSON.stringify({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'deny', namespace: 'shop' },
      spec: { podSelector: {} },
    }),
  )
  const createPolicy = () => lab.run(['kubectl', '--file', name, '--', 'create', '-f', policy])

  const listFailedChecks = async (file) =>
    JSON.parse((await lab.run(['check', file, '-o', 'json'])).out)
      .filter(({ verdict }) => verdict !== 'True')
      .map(({ problem }) => problem.code)

  it('says why and how to go on, and has no enforcer', async () => {
    const file = fileWith(rejecting)
    await lab.upTwice(file)
    await lab.kubectl(file, 'create', 'namespace', 'shop')

    const { exit, err } = await createPolicy()
    expect([exit, err]).toEqual([1, expect.stringMatching(/nft_queue.*set it to false/)])
    expect(await lab.ssh(file, 'cp-1', 'ctr -n k8s.io images ls -q')).not.toContain('policies')
    expect(await listFailedChecks(file)).toEqual([])
  })

  it('stores them with false', async () => {
    await lab.ok(['up', fileWith(false)])

    expect((await createPolicy()).exit).toBe(0)
    expect(await listFailedChecks(fileWith(false))).toEqual([])
  })

  it('fails its check without that value, and gets no default', async () => {
    const file = fileWith(undefined)

    expect((await lab.ok(['up', file])).err).toContain('NetworkPolicy shop/deny has had no effect')
    expect(await listFailedChecks(file)).toEqual([problemCodes['policy-without-effect']])
  })

  it('fails its check for an older policy, until its namespace is deleted', async () => {
    const file = fileWith('reject')
    await lab.ok(['up', file])
    expect(await listFailedChecks(file)).toEqual([problemCodes['policy-without-effect']])

    await lab.kubectl(file, 'delete', 'namespace', 'shop', '--timeout=120s')
    expect(await listFailedChecks(file)).toEqual([])
    await lab.settled(fileWith(undefined))
    await lab.down(name)
  })
})

describe('a new host', () => {
  const hosts = openBareHosts('t-policy-hosts', machines)

  it('is refused if its kernel cannot enforce them, unless the file does without', async () => {
    await hosts.boot()

    const isRefused = async (networkPolicies, ...command) => {
      const { out, err } = await hosts.run(...command, hosts.file({ addons: { networkPolicies } }))
      return (out + err).includes(problemCodes['kernel-without-queue'])
    }

    expect(await isRefused(undefined, 'preflight')).toBe(lacksQueue)
    expect(await isRefused(undefined, 'apply', '--dry-run')).toBe(lacksQueue)
    expect(await isRefused('reject', 'preflight')).toBe(false)
  })
})
