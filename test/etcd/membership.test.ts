import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Clock } from '../../src/base/clock.js'
import { joinMember } from '../../src/etcd/join.js'
import { findStaleMembers } from '../../src/etcd/members.js'
import { addLearner, promoteLearner, removeMember } from '../../src/etcd/membership.js'
import { prepareToStopMember } from '../../src/etcd/stop.js'
import type { Cluster } from '../../src/model/cluster.js'
import { etcdClusterSpec, etcdMachine, MemberModel } from './support/model.js'

it('a new member has more time to copy a larger store', async () => {
  const joinSlowly = (dbSizeBytes) => {
    const model = Object.assign(new MemberModel(1, 2, 3), { dbSizeBytes, copiedAtMs: 900_000 })
    return joinMember(model.access(etcdClusterSpec(1, 2, 3, 4)), etcdMachine(4))
  }

  await expect(joinSlowly(2e6)).rejects.toMatchObject({
    problem: { data: { what: 'copying the data' } },
  })
  await expect(joinSlowly(2e9)).resolves.toBeUndefined()
})

describe('a dead member of three', () => {
  it('is removed first if its data is lost, and replaced by a new one', async () => {
    const model = new MemberModel(1, 2, 3)
    const access = model.access(etcdClusterSpec(1, 2, 3))
    model.stop('m3')
    model.data.delete('m3')

    await expect(joinMember(access, etcdMachine(3))).rejects.toMatchObject({
      problem: { code: 'Q4015' },
    })
    expect(model.done).toEqual([])

    await joinMember(access, etcdMachine(3), { dataLost: true })
    model.start('m3')
    await promoteLearner(access, etcdMachine(3))
    expect(model.done).toEqual(['remove m3', 'add m3', 'promote m3'])
  })

  it('is not replaced if it starts with its data, even if the operator believes that they are lost', async () => {
    const model = new MemberModel(1, 2, 3)
    model.stop('m3')

    const access = model.access(etcdClusterSpec(1, 2, 3))
    const clock: Clock = {
      nowMs: () => model.nowMs,
      sleep: async (ms) => {
        model.nowMs += ms
        if (model.nowMs >= 90_000) model.start('m3')
      },
    }

    await joinMember({ ...access, clock }, etcdMachine(3), { dataLost: true })

    expect(model.done).toEqual([])
  })

  it('is removed for a new machine if it is no longer in the file', async () => {
    const model = new MemberModel(1, 2, 3)
    model.stop('m3')

    await addLearner(model.access(etcdClusterSpec(1, 2, 4)), etcdMachine(4))

    expect(model.done).toEqual(['remove m3', 'add m4'])
  })

  it('is not removed for a new machine if it is still in the file', async () => {
    const model = new MemberModel(1, 2, 3)
    model.stop('m3')

    await expect(
      addLearner(model.access(etcdClusterSpec(1, 2, 3, 4)), etcdMachine(4)),
    ).rejects.toMatchObject({
      problem: { code: 'Q4021', data: { reason: expect.stringContaining('unhealthy cluster') } },
    })
    expect(model.done).toEqual([])
  })

  it('is not removed for a new machine if it responds', async () => {
    const model = new MemberModel(1, 2, 3)
    model.stop('m2')

    await expect(
      addLearner(model.access(etcdClusterSpec(1, 2, 4)), etcdMachine(4)),
    ).rejects.toMatchObject({
      problem: { code: 'Q4021' },
    })
    expect(model.done).toEqual([])
  })
})

describe('a learner that an interrupted join left', () => {
  it('is removed for a new machine if it is no longer in the file, even while it runs', async () => {
    const model = new MemberModel(1, 2, 3)
    const previousAccess = model.access(etcdClusterSpec(1, 2, 3, 4, 5))
    await addLearner(previousAccess, etcdMachine(4))
    model.data.set('m4', model.at('m4')?.id ?? '')
    model.start('m4')

    await addLearner(model.access(etcdClusterSpec(1, 2, 3, 5, 6)), etcdMachine(5))

    expect(model.done).toEqual(['add m4', 'remove m4', 'add m5'])
  })
})

type Command =
  | { kind: 'kill' | 'revive' | 'restart' | 'replace'; on: number }
  | { kind: 'file'; names: number[] }

const machines = [1, 2, 3, 4, 5, 6]

const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  fc.record({
    kind: fc.constantFrom('kill', 'revive', 'restart', 'replace'),
    on: fc.constantFrom(...machines),
  }),
  fc.record({
    kind: fc.constant('file'),
    names: fc
      .subarray(machines, { minLength: 1, maxLength: 5 })
      .filter((numbers) => numbers.length % 2 === 1),
  }),
)

/**
 * Applies a changed file like the steps do: new members join and are promoted, then members that
 * are not in the file are removed.
 */
const applyFile = async (
  model: MemberModel,
  cluster: Cluster,
  dataLost?: string,
): Promise<void> => {
  const access = model.access(cluster)
  for (const machine of cluster.machines) {
    await joinMember(access, machine, { dataLost: machine.name === dataLost })
    model.start(machine.name)
    await promoteLearner(access, machine)
  }

  for (const member of findStaleMembers(access, model.members)) await removeMember(access, member)
}

describe('membership', () => {
  it('never causes a loss of quorum, for every sequence of failures and changes', async () => {
    const counts = { done: 0, refused: 0, changes: 0 }
    await fc.assert(
      fc.asyncProperty(fc.array(anyCommand, { minLength: 1, maxLength: 10 }), async (commands) => {
        const model = new MemberModel(1, 2, 3)
        let cluster = etcdClusterSpec(1, 2, 3)
        for (const command of commands) {
          const name = command.kind === 'file' ? '' : `m${command.on}`
          if (command.kind === 'kill') {
            model.stop(name)
          } else if (command.kind === 'revive') {
            model.start(name)
          }
          // The steps only change machines in the file.
          else if (
            command.kind === 'file' ||
            cluster.machines.some((machine) => machine.name === name)
          ) {
            const hadQuorum = model.hasQuorum

            const runCommand = async (): Promise<void> => {
              if (command.kind === 'file') cluster = etcdClusterSpec(...command.names)
              if (command.kind !== 'restart') return applyFile(model, cluster, name)

              await prepareToStopMember(model.access(cluster), name)
              const isVoter = model.voters.some((member) => member.machine === name)
              model.stop(name)

              // A single member has no others.
              if (hadQuorum && isVoter && model.voters.length > 1) {
                expect(model.hasQuorum).toBe(true)
              }
              model.start(name)
            }

            if (command.kind === 'replace') {
              model.stop(name)
              model.data.delete(name)
            }

            const wasRefused = await runCommand().then(
              () => false,
              (error: { problem?: { code: string } }) => {
                if (!error.problem) throw error
                return true
              },
            )

            counts[wasRefused ? 'refused' : 'done']++
          }

          expect(model.quorumLosses).toEqual([])

          model.nowMs += 10_000
        }

        counts.changes += model.done.length
      }),
      { numRuns: 300 },
    )

    // Sequences without successful changes would prove nothing.
    expect(counts.done).toBeGreaterThan(150)
    expect(counts.changes).toBeGreaterThan(300)
  })
})
