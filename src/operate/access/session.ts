import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { availableParallelism, cpus } from 'node:os'
import { memo } from '../../base/memo.js'
import { pemBlocks } from '../../base/pem.js'
import { sha256 } from '../../base/sha256.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import { getTiming } from '../../config/timing.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import type { Excused } from '../../model/excused.js'
import type { MachineFacts } from '../../model/observed.js'
import { problem, problemError } from '../../model/problem.js'
import type { Connections } from '../../observe/connections.js'
import { observeMachine, unreachableFacts } from '../../observe/machine-facts.js'
import { findPki, type KeptPki, openPki, type Pki } from '../../pki/pki.js'
import { identityFile, issuedAgain } from '../../render/identity.js'
import {
  type MachineFilesOptions,
  type ManagedFile,
  machineFiles,
} from '../../render/machine-files.js'
import type { StepContext } from '../../steps/context.js'
import { questionsAbout } from '../../steps/questions.js'
import type { Permissions } from '../options.js'
import { begunMachines, possibleFiles, readIntended } from '../state/applied.js'
import type { Credentials } from '../state/observed.js'
import { type Access, issueCredentials, openAccess } from './access.js'
import { previousBalancers } from './former-balancers.js'
import { openHost } from './host.js'
import { interfaceOf } from './interface.js'
import type { Target } from './place.js'

export interface SessionOptions extends Permissions {
  emit: Emit
  signal?: AbortSignal
  bundleDigest: string
  bundleVersions?: Readonly<Record<string, string>>
  upload?: (machine: string) => Promise<void>
  uploadToHost?: StepContext['uploadToHost']
  /** For plans: creates no keys and writes nothing. */
  readOnly: boolean
  /** Machines whose etcd data is permanently lost, confirmed by the operator. */
  dataLost?: readonly string[] | undefined
  /** Hosts that did not respond to the inspection. */
  uninspected?: ReadonlySet<string>
  /** The cluster begins again with other data, whatever it served before. */
  beginsAgain?: boolean | undefined
  /**
   * For plans: a certificate that a change would renew is issued in memory, so that the steps see
   * what differs then.
   */
  renewsInMemory?: boolean
  /** Machines that have just not responded. They are asked again only after `ctx.forget`. */
  unreachable?: readonly string[]
  excused?: Excused | undefined
}

const etcdEndpoints = ({ etcd }: Cluster): string =>
  [...(etcd.external?.endpoints ?? [])].sort().join(' ')

/**
 * The access to a cluster, and what the installer needs besides: its keys and the context of steps.
 */
export interface Session extends Access {
  ctx: StepContext
  /** Undefined for an observed cluster, and in a read-only session of a cluster without keys. */
  pki: Pki | KeptPki | undefined
  /** Failures for which gates and the last checks do not wait. Default: none. */
  excused?: Excused | undefined
}

/** Network interface of every lab machine, named by systemd-nspawn. */
const labInterface = 'host0'

/** Opens a session. The machines may be in any state, from absent to in service. */
export const openSession = async (
  { cluster, fleet, state }: Omit<Target, 'provider'>,
  options: SessionOptions,
): Promise<Session> => {
  if (!options.readOnly) await mkdir(state.dir, { recursive: true, mode: 0o700 })
  const pki = cluster.observed
    ? undefined
    : await (options.readOnly
        ? findPki(state.pki, { renewsInMemory: options.renewsInMemory === true })
        : openPki(state.pki))

  const host = cluster.hosted && (await openHost(cluster.hosted.host, state.place, options.signal))
  const access = await openAccess({ cluster, fleet, state }, pki, host?.connections)
  const { connections } = access
  const adminTls = access.credentials?.api
  const timing = getTiming(cluster)

  const specs = new Map(cluster.machines.map((machine) => [machine.name, machine]))
  /**
   * The files of each machine, rendered once, to collect their current state and to compare them.
   */
  const rendered = new Map<string, ManagedFile[]>()

  const plainOf = (name: string, traits: MachineFilesOptions): ManagedFile[] => {
    const machine = specs.get(name)
    const key = `${name} ${JSON.stringify(traits)}`
    const have =
      rendered.get(key) ??
      (machine && !cluster.observed ? machineFiles(cluster, machine, timing, traits) : [])

    rendered.set(key, have)
    return have
  }

  const secretsOf = memo(async (name: string): Promise<ManagedFile[] | undefined> => {
    const machine = specs.get(name)
    return machine ? pki?.filesFor(cluster, machine) : []
  })

  /**
   * These depend only on the computer. Otherwise a growing lab would have to restart everything.
   */
  const labTraits: MachineFilesOptions = {
    lab: true,
    isHost: !fleet.isLab,
    iface: labInterface,
    processors: cpus().length,
    goThreads: Math.max(1, Math.floor(availableParallelism() / 4)),
  }

  /** Undefined for a host that has not responded, which is possible only in a plan. */
  const traitsOf = async (name: string): Promise<MachineFilesOptions | undefined> => {
    if (fleet.isLab) return labTraits

    const seen = await facts(name)
    const spec = specs.get(name)
    if (!seen.reachable || !spec) return undefined

    const processors = seen.cpus > 0 ? { processors: seen.cpus } : {}
    // A container shares its kernel with others, so kubelet and containerd must not change settings
    // of the whole kernel.
    const resolvConf = seen.resolvConf ? { resolvConf: seen.resolvConf } : {}
    return {
      lab: seen.container !== undefined,
      isHost: true,
      family: seen.family,
      iface: interfaceOf(seen, cluster, spec),
      ...processors,
      ...resolvConf,
    }
  }

  const unreachable = new Set(options.unreachable)
  const facts = memo(async (name: string): Promise<MachineFacts> => {
    if (unreachable.has(name)) return unreachableFacts(name, 'does not answer')

    // The type of the machine is not known yet. A container has more files, so its list is used.
    const files = [...plainOf(name, labTraits), ...((await secretsOf(name)) ?? [])].map(
      (f) => f.path,
    )
    const machine = fleet.machine(name)
    const seen = await observeMachine(machine, questionsAbout(files), {
      timeoutMs: options.readOnly ? 10_000 : 30_000,
    })

    // Without a response, nothing may be changed. The failure is not cached, so the next step
    // requests the facts again.
    if (!seen.reachable && !options.readOnly) {
      throw problemError(
        'machine-unreachable',
        { address: machine.address, reason: seen.error ?? 'no answer' },
        { machine: name },
      )
    }

    return seen
  })

  const desired = memo(async (name: string): Promise<ManagedFile[] | undefined> => {
    const traits = await traitsOf(name)
    if (!traits) return undefined

    const [plain, secret] = [plainOf(name, traits), await secretsOf(name)]
    if (
      !options.readOnly &&
      traits.processors === 1 &&
      controlPlanes(cluster).some((machine) => machine.name === name)
    ) {
      options.emit({
        type: 'warned',
        problem: problem('one-processor', {}, { machine: name, severity: 'warning' }),
      })
    }

    return secret ? [...plain, ...secret] : undefined
  })

  let answering: KubernetesClient | undefined
  // The same for the whole session: while a cluster is created, its members do not join a cluster
  // in service.
  const inService = !options.beginsAgain && existsSync(state.served)

  const files = await possibleFiles(state)
  const begun = begunMachines(await readIntended(state))

  const ctx: StepContext = {
    cluster,
    timing,
    fleet,
    emit: options.emit,
    ...(options.signal ? { signal: options.signal } : {}),
    facts,
    forget: (machine) => {
      unreachable.delete(machine)
      facts.forget(machine)
    },
    ...(adminTls
      ? {
          identities: pemBlocks(adminTls.ca).map((block) =>
            sha256(identityFile(cluster, block).content),
          ),
          issuedAgain: issuedAgain(adminTls.ca),
        }
      : {}),
    learn: (machine, { files = {}, units = {} }) =>
      facts.learn(machine, (have) => ({
        ...have,
        files: { ...have.files, ...files },
        units: { ...have.units, ...units },
      })),
    desired,
    api: async (deadlineMs) => {
      if (!connections) return undefined
      if (answering) return answering

      // A cluster that was in service may respond late because it is busy. It must not count as not
      // created.
      const busyMs = inService ? 5000 : 0
      answering = await connections.anyServer.ready(Math.max(deadlineMs, busyMs), {
        askMs: Math.max(1000, busyMs),
        signal: options.signal,
      })

      return answering
    },
    forgetApi: () => {
      answering = undefined
    },
    etcd: connections?.etcd ?? [],
    usesSameEtcd: files[0] !== undefined && etcdEndpoints(files[0]) === etcdEndpoints(cluster),
    endpoint: connections?.endpoint,
    inService: async () => inService,
    previousBalancers: previousBalancers(files, cluster).map(({ name }) => name),
    knownAddresses: new Set(
      [...[cluster, ...files].flatMap(({ machines }) => machines), ...begun].map(
        ({ address }) => address,
      ),
    ),
    overwrite: options.overwrite === true,
    acceptLoss: options.acceptLoss === true,
    bundleDigest: options.bundleDigest,
    bundleVersions: options.bundleVersions ?? {},
    ...(options.dataLost ? { dataLost: new Set(options.dataLost) } : {}),
    ...(options.uninspected ? { uninspected: options.uninspected } : {}),
    ...(host ? { host: host.access, hostedSecrets: async () => pki?.hostedSecrets(cluster) } : {}),
    ...(options.upload ? { upload: options.upload } : {}),
    ...(options.uploadToHost ? { uploadToHost: options.uploadToHost } : {}),
  }

  return {
    ...access,
    ctx,
    pki,
    excused: options.excused,
    close: async () => {
      await access.close()
      await host?.close()
    },
  }
}

/**
 * The CAs may have changed since the session was opened. Throws cluster-not-built if this computer
 * has no keys for the cluster.
 */
export const currentAccess = async ({
  cluster,
  pki,
  credentials,
  connections,
}: Pick<Session, 'cluster' | 'pki' | 'credentials' | 'connections'>): Promise<
  Credentials & { connections: Connections }
> => {
  if (!credentials || !connections) {
    throw problemError('cluster-not-built', { cluster: cluster.name })
  }
  return { ...(pki ? await issueCredentials(pki, cluster) : credentials), connections }
}
