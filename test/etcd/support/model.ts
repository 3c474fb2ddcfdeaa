import type { Clock } from '../../../src/base/clock.js'
import type { EtcdStatus } from '../../../src/client/etcd.js'
import { EtcdError } from '../../../src/client/etcd-error.js'
import { getTiming } from '../../../src/config/timing.js'
import type { MemberClient } from '../../../src/etcd/access.js'
import type { MachineAccess } from '../../../src/etcd/join.js'
import type { ServingAccess } from '../../../src/etcd/stop.js'
import type { CommandResult, Machine } from '../../../src/machine/machine.js'
import { type Cluster, type MachineSpec, quorumSize } from '../../../src/model/cluster.js'
import type { EtcdMemberFacts } from '../../../src/model/observed.js'
import { etcdClientUrl, etcdPeerUrl } from '../../../src/render/etcd.js'
import { demo } from '../../support/demo.js'

/** A peer counts as connected after this time (etcd: HealthInterval). */
const connectedMs = 5000

interface Member extends EtcdMemberFacts {
  machine: string
  up: boolean
  upSinceMs: number
  raftIndex: number
}

export const etcdMachine = (number: number): MachineSpec => ({
  name: `m${number}`,
  address: `10.0.0.${number}`,
  roles: ['etcd'],
})

export const etcdClusterSpec = (...numbers: number[]): Cluster => ({
  ...demo,
  machines: numbers.map(etcdMachine),
})

/**
 * Simulates members with the rules of etcd 3.6 for members and leaders (server.go: mayAddMember,
 * mayRemoveMember, mayPromoteMember), and with a clock that advances during sleeps.
 * test/etcd/members.real.test.ts tests the same with real members.
 */
export class MemberModel {
  nowMs = 0
  members: Member[] = []
  leaderId = '0'
  dbSizeBytes = 0
  /** Until this time, a learner has only the first revision. */
  copiedAtMs = 0
  /** All completed changes of the membership and the leader. */
  readonly done: string[] = []
  /** Changes after which a cluster lost its quorum. */
  readonly quorumLosses: string[] = []
  /** The member that owns the data directory of each machine. */
  readonly data = new Map<string, string>()
  #ids = 0

  constructor(...numbers: number[]) {
    for (const number of numbers) {
      this.members.push({
        ...this.#createMember(etcdMachine(number)),
        name: `m${number}`,
        isLearner: false,
        up: true,
      })
    }
    for (const { machine, id } of this.members) this.data.set(machine, id)
    this.elect()
    this.nowMs = 60_000
  }

  #createMember({ name, address }: Pick<MachineSpec, 'name' | 'address'>): Member {
    const [peer, client] = [etcdPeerUrl({ address }), etcdClientUrl({ address })]
    return {
      ...{
        id: `${(++this.#ids).toString(16)}a`,
        name: '',
        peerUrls: [peer],
        clientUrls: [client],
        isLearner: true,
      },
      ...{ machine: name, up: false, upSinceMs: this.nowMs, raftIndex: 100 },
    }
  }

  get voters(): Member[] {
    return this.members.filter((member) => !member.isLearner)
  }

  get hasQuorum(): boolean {
    return this.voters.filter((voter) => voter.up).length >= quorumSize(this.voters.length)
  }

  at(machine: string): Member | undefined {
    return this.members.find((member) => member.machine === machine)
  }

  member(machine: string): Member {
    return this.at(machine) ?? this.#refuse(5, 'member not found')
  }

  elect(): void {
    const leader = this.members.find((member) => member.id === this.leaderId)
    if (!this.hasQuorum) {
      this.leaderId = '0'
    } else if (!leader?.up || leader.isLearner) {
      this.leaderId = this.voters.find((voter) => voter.up)?.id ?? '0'
    }
  }

  stop(machine: string): void {
    const member = this.at(machine)
    if (member) member.up = false
    this.elect()
  }

  /**
   * Starts the member of a machine. A member on the list takes part and adds its name to the list.
   */
  start(machine: string): void {
    const member = this.at(machine)
    // etcd does not start without the data that a member had (initial-cluster-state `existing`).
    if (!member || member.up || this.data.get(machine) !== member.id) return

    Object.assign(member, { up: true, upSinceMs: this.nowMs, name: machine, raftIndex: 100 })
    this.elect()
  }

  #countConnected(): number {
    return this.voters.filter((voter) => voter.up && this.nowMs - voter.upSinceMs >= connectedMs)
      .length
  }

  #refuse(code: number, text: string): never {
    throw new EtcdError(code, text, 'model', 'membership')
  }

  #getMemberToChange(id: string): Member {
    if (!this.hasQuorum) this.#refuse(14, 'no leader')
    return this.members.find((member) => member.id === id) ?? this.#refuse(5, 'member not found')
  }

  #recordChange(change: string): void {
    this.done.push(change)
    if (!this.hasQuorum) this.quorumLosses.push(change)
    this.elect()
  }

  add(peerUrl: string): Member {
    if (!this.hasQuorum) this.#refuse(14, 'no leader')
    if (this.members.some((candidate) => candidate.isLearner)) {
      this.#refuse(9, 'too many learner members in cluster')
    }

    const count = this.voters.length
    if (count > 1 && this.#countConnected() < quorumSize(count + 1)) {
      this.#refuse(14, 'unhealthy cluster')
    }

    const address = new URL(peerUrl).hostname
    const member = this.#createMember({ name: `m${address.split('.').at(-1)}`, address })
    this.members.push(member)
    this.#recordChange(`add ${member.machine}`)

    return member
  }

  remove(id: string): void {
    const member = this.#getMemberToChange(id)
    if (!member.isLearner) {
      const remainingVoters = this.voters.filter((voter) => voter !== member)
      if (
        remainingVoters.filter((voter) => voter.name).length < quorumSize(remainingVoters.length)
      ) {
        this.#refuse(9, 'not enough started members')
      }
      if (member.up && this.#countConnected() - 1 < quorumSize(remainingVoters.length)) {
        this.#refuse(14, 'unhealthy cluster')
      }
    }

    this.members = this.members.filter((candidate) => candidate !== member)
    this.#recordChange(`remove ${member.machine}`)
  }

  promote(id: string): void {
    const member = this.#getMemberToChange(id)
    if (!member.up) {
      this.#refuse(9, 'can only promote a learner member which is in sync with leader')
    }
    member.isLearner = false
    this.#recordChange(`promote ${member.machine}`)
  }

  client(machine: string): MemberClient {
    const requireRunningMember = (): Member => {
      const member = this.at(machine)
      if (!member?.up) throw new Error('connection refused')
      return member
    }

    const listMembers = (): EtcdMemberFacts[] =>
      this.members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
        id,
        name,
        peerUrls,
        clientUrls: name ? clientUrls : [],
        isLearner,
      }))

    const client: Partial<MemberClient> = {
      endpoint: `10.0.0.${machine.slice(1)}:2379`,
      close: () => undefined,
      otherMember: (url) => this.client(`m${new URL(url).hostname.split('.').at(-1)}`) as never,
      status: async () => {
        const { id, isLearner, raftIndex } = requireRunningMember()
        const leaderId = this.hasQuorum ? this.leaderId : '0'
        return {
          memberId: id,
          clusterId: 'c',
          leaderId,
          isLearner,
          raftIndex,
          revision: isLearner && this.nowMs < this.copiedAtMs ? 1 : 10_000,
          dbSizeBytes: this.dbSizeBytes,
          alarms: [],
          errors: [],
        } as unknown as EtcdStatus
      },
      memberList: async ({ linearizable = true } = {}) => {
        if (requireRunningMember().isLearner && linearizable) {
          this.#refuse(9, 'rpc not supported for learner')
        }
        if (linearizable && !this.hasQuorum) this.#refuse(14, 'request timed out')
        return listMembers()
      },
      memberAdd: async ([url = '']) => {
        requireRunningMember()
        const member = this.add(url)
        return { member, members: listMembers() }
      },
      memberRemove: async (id) => {
        requireRunningMember()
        this.remove(id)
      },
      memberPromote: async (id) => {
        requireRunningMember()
        this.promote(id)
      },
      moveLeader: async (id) => {
        if (requireRunningMember().id !== this.leaderId) this.#refuse(9, 'not leader')
        const transferee = this.#getMemberToChange(id)
        if (!transferee.up || transferee.isLearner) this.#refuse(9, 'bad leader transferee')
        this.leaderId = id
        this.done.push(`lead ${transferee.machine}`)
      },
    }

    return client as MemberClient
  }

  readonly clock: Clock = {
    nowMs: () => this.nowMs,
    sleep: async (ms) => {
      // Time advances faster, to shorten long waits.
      this.nowMs += ms * 10
    },
  }

  /** Simulates the effect of guest/etcd/join.sh on a machine. */
  #machine(name: string): Machine {
    const sh = async (script: string): Promise<CommandResult> => {
      const [, command = '', again] =
        /^(join_state|begin_join|end_join)(?:.* (again)$)?/m.exec(
          script.trim().split('\n').at(-1) ?? '',
        ) ?? []
      const id = this.at(name)?.id ?? ''

      if (command === 'begin_join') {
        if (!again) this.data.delete(name)
        this.data.set(name, id)
        this.start(name)
      }

      if (command === 'end_join') this.stop(name)
      return {
        exit: 0,
        stdout: command === 'join_state' && this.data.has(name) ? 'joined' : '',
        stderr: '',
        ms: 0,
      }
    }

    return { name, sh } as Machine
  }

  access(cluster: Cluster): ServingAccess & MachineAccess {
    return {
      cluster,
      timing: getTiming(cluster),
      fleet: { machine: (name) => this.#machine(name) },
      etcd: cluster.machines.map(({ name }) => ({ machine: name, client: this.client(name) })),
      clock: this.clock,
      knownAddresses: new Set(Array.from({ length: 20 }, (_, i) => `10.0.0.${i}`)),
      inService: async () => true,
    }
  }
}
