import { type ChildProcess, spawn } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { EtcdClient } from '../../src/client/etcd.js'
import { findMachineMember, readMemberList } from '../../src/etcd/members.js'
import { addLearner, promoteLearner } from '../../src/etcd/membership.js'
import { requireQuorumWithoutMember } from '../../src/etcd/stop.js'
import type { Cluster, MachineSpec } from '../../src/model/cluster.js'
import type { StepContext } from '../../src/steps/context.js'
import { initialiseEtcd, promoteEtcd, retireEtcd } from '../../src/steps/etcd.js'
import { loopbackDial } from '../client/support/dial.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { demo } from '../support/demo.js'
import { killChildProcess } from '../support/kill-child.js'

const binary = etcdBinary()
const newMachine: MachineSpec = {
  name: 'm2',
  address: '127.0.0.2',
  roles: ['control-plane', 'etcd'],
}
const existingMachine: MachineSpec = {
  name: 'm1',
  address: '127.0.0.1',
  roles: ['control-plane', 'etcd'],
}

describe.skipIf(!binary)('members of a cluster in service', () => {
  let etcd: EtcdCluster
  let ctx: StepContext
  let learnerProcess: ChildProcess | undefined

  beforeAll(async () => {
    etcd = await EtcdCluster.start(binary ?? '', 1)
    const identity = await etcd.authority.identity('tester')
    const cluster: Cluster = { ...demo, machines: [existingMachine, newMachine] }

    ctx = {
      cluster,
      etcd: [
        { machine: 'm1', client: etcd.client(0) },
        {
          machine: 'm2',
          client: new EtcdClient({
            host: '127.0.0.2',
            port: 2379,
            tls: identity,
            dial: loopbackDial(),
          }),
        },
      ],
      knownAddresses: new Set([existingMachine.address, newMachine.address]),
      facts: async () => ({ files: {} }),
      inService: async () => true,
      // Time runs ten times faster, to shorten the wait for a quorum.
      clock: { nowMs: () => performance.now() * 10, sleep },
    } as unknown as StepContext

    // The member list contains its real peer URL, which must match the machine in the file.
    const [firstMember] = (await etcd.client(0).memberList()) ?? []
    await etcd
      .client(0)
      .memberUpdate(firstMember?.id ?? '', [
        firstMember?.peerUrls[0] ?? '',
        'https://127.0.0.1:2380',
      ])
  })

  afterAll(async () => {
    if (learnerProcess) await killChildProcess(learnerProcess)
    await etcd.stop()
  })

  it('are added, not initialised again', async () => {
    expect(await initialiseEtcd.observe(ctx, 'm2')).toMatchObject({
      state: 'todo',
      reason: expect.stringContaining('learner'),
    })
    // A voter without data has lost it.
    expect(await initialiseEtcd.observe(ctx, 'm1')).toMatchObject({
      state: 'blocked',
      problem: { code: 'Q4015' },
    })
    expect(await promoteEtcd.observe(ctx, 'm2')).toEqual({
      state: 'todo',
      reason: 'not a member yet',
    })
  })

  it('are added once as learners, even if this is repeated', async () => {
    const first = await addLearner(ctx, newMachine)
    const second = await addLearner(ctx, newMachine)

    expect(second.member).toEqual(first.member)
    expect(first.member).toMatchObject({ name: '', isLearner: true })
    expect(first.list.split(',')).toContain('m2=https://127.0.0.2:2380')
    expect(first.list.split(',')).toContain('m1=https://127.0.0.1:2380')
    // It has no vote, so it may stop.
    expect(await requireQuorumWithoutMember(ctx, 'm2')).toBeUndefined()
  })

  it('are promoted when they have the store', async () => {
    const { list } = await addLearner(ctx, newMachine)
    const { directory } = etcd
    const leaf = await etcd.authority.leaf('etcd', { ip: ['127.0.0.1', '127.0.0.2'] })
    await writeFile(join(directory, 'm2.crt'), leaf.cert)
    await writeFile(join(directory, 'm2.key'), leaf.key)

    const tlsFlags = [
      `--cert-file=${directory}/m2.crt`,
      `--key-file=${directory}/m2.key`,
      `--trusted-ca-file=${directory}/ca.crt`,
    ]

    const [clientUrl, peerUrl] = ['https://127.0.0.2:2379', 'https://127.0.0.2:2380']
    learnerProcess = spawn(
      binary ?? '',
      [
        ...[
          '--name',
          'm2',
          '--data-dir',
          join(directory, 'm2'),
          '--initial-cluster',
          list,
          '--initial-cluster-state',
          'existing',
        ],
        ...[
          '--listen-client-urls',
          clientUrl,
          '--advertise-client-urls',
          clientUrl,
          '--listen-peer-urls',
          peerUrl,
          '--initial-advertise-peer-urls',
          peerUrl,
        ],
        ...[
          '--client-cert-auth',
          ...tlsFlags,
          '--peer-client-cert-auth',
          ...tlsFlags.map((file) => file.replace(/^--/, '--peer-')),
        ],
        ...['--heartbeat-interval', '50', '--election-timeout', '500', '--log-level', 'error'],
      ],
      { stdio: 'ignore' },
    )

    await promoteLearner(ctx, newMachine)

    const memberList = await readMemberList(ctx)
    expect(findMachineMember(memberList?.members ?? [], newMachine)).toMatchObject({
      name: 'm2',
      isLearner: false,
    })
    expect(await promoteEtcd.observe(ctx, 'm2')).toEqual({ state: 'done' })
    // Now it has a vote.
    await expect(requireQuorumWithoutMember(ctx, 'm2')).rejects.toMatchObject({
      problem: { code: 'Q4020' },
    })
  })

  it('are removed from the list if they are no longer in the file', async () => {
    const singleMemberCtx = { ...ctx, cluster: { ...ctx.cluster, machines: [existingMachine] } }
    expect(await retireEtcd.observe(ctx, '')).toEqual({ state: 'done' })
    expect(await retireEtcd.observe(singleMemberCtx, '')).toEqual({
      state: 'todo',
      reason: 'm2 no longer in the file',
    })

    await retireEtcd.run(singleMemberCtx, '')
    expect((await readMemberList(singleMemberCtx))?.members.map((member) => member.name)).toEqual([
      'm1',
    ])
    expect(await retireEtcd.observe(singleMemberCtx, '')).toEqual({ state: 'done' })
  })
})
