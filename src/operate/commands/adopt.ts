// `quorate adopt` lets this computer operate a cluster that was built elsewhere. It copies the keys
// and change records from a control plane: `applied` is the last completed change, and `intended`
// an unfinished one.

import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { replaceFile } from '../../base/atomic-file.js'
import { describeError } from '../../base/describe-error.js'
import { toYaml } from '../../config/to-yaml.js'
import { parseSshRoute } from '../../discover/logins.js'
import { encryptsSecrets } from '../../features/encryption/model.js'
import { adoptEncryption } from '../../features/encryption/pki.js'
import {
  parseEncryption,
  readEncryption,
  sharedKeysPath,
  unencrypted,
} from '../../features/encryption/render.js'
import { type TakeoverRequest, takeOver } from '../../features/takeover/operate/take-over.js'
import { getControlDir } from '../../machine/control-dir.js'
import type { Machine } from '../../machine/machine.js'
import { createSshMachine } from '../../machine/ssh-fleet.js'
import type { Cluster, MachineSpec, SshAccess } from '../../model/cluster.js'
import { pkiDir } from '../../model/managed-file.js'
import { problemError } from '../../model/problem.js'
import { saveBackupKeys } from '../../pki/backup-key.js'
import {
  adoptCAs,
  caFileNames,
  crossSignedName,
  generateCaFiles,
  readCertificate,
  replaceCAs,
  successorFileNames,
} from '../../pki/cas.js'
import { openPki } from '../../pki/pki.js'
import { endOutdatedRotation, isSuccessor, listNamesInRotation } from '../../pki/rotation.js'
import { importLeaves } from '../../pki/share-leaves.js'
import { userEndpointUrl } from '../../render/endpoint.js'
import { sharedLeavesPath } from '../../render/identity.js'
import { createTarget } from '../access/cluster-target.js'
import { withSession } from '../access/find-target.js'
import { type MachineOwner, readMachineOwner } from '../access/ownership.js'
import { withLocalLocks } from '../change/locks.js'
import type { ChangeOptions } from '../options.js'
import { writeApplied, writeIntended } from '../state/applied.js'
import { getStateDir, type StateDir } from '../state/state.js'

export type AdoptRequest = TakeoverRequest

export interface AdoptResult {
  cluster: Cluster
  /** Path of the last applied file, which was written to the current directory. */
  file: string
  /** Author and time of the last change. */
  by: string
  at: string
  generation: number
  /**
   * Present if kubeadm has built the cluster. `notes`: settings that stay on the machines, or that
   * quorate replaces.
   */
  takeover?: { notes: string[] }
}

/**
 * Writes the manifest of the network plugin next to the cluster file, because the original file is
 * on the other operator's computer.
 */
const saveNetworkManifest = async (cluster: Cluster): Promise<Cluster> => {
  const { plugin } = cluster.network
  if (plugin.kind !== 'manifest') return cluster

  const path = findUnusedPath(`${cluster.name}-network`)
  await replaceFile(path, plugin.text)
  return { ...cluster, network: { ...cluster.network, plugin: { ...plugin, path } } }
}

/** Adds a number if the name is taken, so that no existing file is replaced. */
const findUnusedPath = (name: string): string => {
  for (let suffix = 1; ; suffix++) {
    const path = resolve(suffix === 1 ? `${name}.yaml` : `${name}-${suffix}.yaml`)
    if (!existsSync(path)) return path
  }
}

/**
 * Prepares this computer to operate a cluster: copies the CAs, the applied cluster file and its
 * generation from a control plane. If a change was interrupted, its file is the one to apply.
 * Changes nothing on the cluster. Throws adopt-not-possible if the host does not have these files,
 * and machine-of-another-cluster if this computer knows another cluster with this name. A cluster
 * that quorate has never managed is passed to `takeOver`.
 */
export const adopt = async (request: AdoptRequest): Promise<AdoptResult> => {
  const { host, name } = request
  const { address, ssh = {} } = parseSshRoute(host, request, 'adopt')
  const machine = createSshMachine(
    { name: address, address, roles: [], ssh },
    { controlDir: getControlDir(`adopt ${host}`) },
  )

  try {
    const owner = await readMachineOwner(machine)
    const managedName = (owner.intended ?? owner.applied)?.cluster.name ?? owner.name
    if (managedName === undefined) return await takeOver(request)
    if ((name ?? managedName) !== managedName) {
      throw problemError('invalid-usage', {
        command: 'adopt',
        what: `quorate manages this cluster as ${managedName}`,
        remedy: 'leave out --name',
      })
    }

    return await adoptFrom(machine, ssh, request, owner)
  } finally {
    await machine.close()
  }
}

/** Like `adopt`, over an open connection. Its login, `ssh`, is then used for all machines. */
export const adoptFrom = async (
  machine: Machine,
  ssh: SshAccess,
  options: ChangeOptions,
  owner?: MachineOwner,
): Promise<AdoptResult> => {
  const { address } = machine
  const { applied, intended } = owner ?? (await readMachineOwner(machine))
  const latest = intended ?? applied
  if (!latest) {
    throw problemError('adopt-not-possible', {
      address,
      reason: 'it has no record of an applied cluster',
    })
  }

  if (latest.cluster.hosted) {
    const reason = `its control plane is hosted in the cluster ${latest.cluster.hosted.host.name}, so no machine has its CAs`
    throw problemError('adopt-not-possible', { address, reason })
  }

  const state = getStateDir(latest.cluster.name, 'hosts')
  const withLocalAccess = (cluster: Cluster): Cluster =>
    withEtcdFiles({ ...cluster, machines: withSshAccess(cluster.machines, ssh) }, state)

  const cluster = withLocalAccess(latest.cluster)
  // In a change with several rounds, `cluster` can be an intermediate spec. Write the final one,
  // `goal`, to the cluster file.
  const desired = withLocalAccess(latest.goal ?? latest.cluster)

  const importState = async (): Promise<AdoptResult> => {
    await copyCAs(machine, state, cluster)
    await saveBackupKeys(state)
    await copyEncryptionKeys(machine, state, applied ? [cluster, applied.cluster] : [cluster])
    if (cluster.etcd.external) await copyEtcdFiles(machine, state)
    await importLeaves(state.pki, (await machine.read(sharedLeavesPath)) ?? '{}')
    await createOperatorCredentials(state, cluster)

    if (applied) {
      await writeApplied(state, { ...applied, cluster: withLocalAccess(applied.cluster) })
    }
    if (intended) {
      await writeIntended(state, {
        ...intended,
        cluster,
        ...(intended.earlier ? { earlier: withSshAccess(intended.earlier, ssh) } : {}),
      })
    }

    // If the first build was interrupted before an API server responded, the etcd members still
    // have to bootstrap together, so the cluster must not be marked as in service.
    const isInService =
      applied ||
      (await withSession(createTarget(cluster, 'hosts'), options, ({ ctx }) => ctx.api(5000)))
    if (isInService) await replaceFile(state.served, `${latest.at}\n`)

    const file = findUnusedPath(cluster.name)
    const adoptedCluster = await saveNetworkManifest(desired)
    await replaceFile(file, toYaml(adoptedCluster))
    await warnOfUnfinishedRotation(state, cluster, file, options)

    const { by, at, generation } = latest
    return { cluster: adoptedCluster, file, by, at, generation }
  }

  const lockOptions = { ...options, allowsObserved: true }
  return withLocalLocks('adopt', [{ cluster, state }], lockOptions, importState, () => ({
    ok: true,
    changed: 0,
  }))
}

/**
 * Copies the CAs from the machine. Different local CAs are replaced only if the machine's CA is
 * their successor from a rotation. Otherwise throws machine-of-another-cluster.
 */
const copyCAs = async (machine: Machine, state: StateDir, cluster: Cluster): Promise<void> => {
  const caFiles = await readCaFiles(machine, cluster)
  const generatedEtcdCa = cluster.etcd.external ? await generateCaFiles('etcd/ca') : {}
  const isAdopted = await adoptCAs(state.pki, { ...caFiles, ...generatedEtcdCa })
  if (isAdopted) return

  const localCa = (await readCertificate(state.pki)) ?? ''
  if (!isSuccessor(caFiles['ca.crt'] ?? '', caFiles[crossSignedName] ?? '', localCa)) {
    throw problemError(
      'machine-of-another-cluster',
      { other: `another cluster than the ${cluster.name} that this computer knows` },
      { machine: machine.address },
    )
  }

  await replaceCAs(state.pki, caFiles)
  await endOutdatedRotation(state.pki)
}

/** Read-only commands do not create credentials, so adoption has to. */
const createOperatorCredentials = async (state: StateDir, cluster: Cluster): Promise<void> => {
  const pki = await openPki(state.pki)
  await Promise.all([pki.adminTls(), pki.etcdTls(cluster)])

  const kubeconfig = await pki.adminKubeconfig(cluster, userEndpointUrl(cluster))
  await replaceFile(state.kubeconfig, kubeconfig)
}

const warnOfUnfinishedRotation = async (
  state: StateDir,
  cluster: Cluster,
  file: string,
  options: ChangeOptions,
): Promise<void> => {
  const rotatingKeys = await listNamesInRotation(state.pki)
  if (rotatingKeys.length === 0) return

  const flags = rotatingKeys.includes('sa') ? ' --only service-accounts' : ''
  const command = `quorate certs rotate-ca ${file}${flags}`
  options.emit({
    type: 'note',
    level: 'warning',
    text: `the replacement of keys in ${cluster.name} has not ended. To complete it: ${command}`,
  })
}

/**
 * Key files in the applied file are paths on the other operator's computer. They are replaced with
 * the login that just worked, for all machines.
 */
const withSshAccess = (machines: readonly MachineSpec[], ssh: SshAccess): MachineSpec[] =>
  machines.map((machine) => ({
    ...machine,
    ssh: {
      ...ssh,
      ...(machine.ssh?.address ? { address: machine.ssh.address } : {}),
      ...(machine.ssh?.port ? { port: machine.ssh.port } : {}),
    },
  }))

/** File names of the external etcd credentials on each control plane, by cluster file field. */
const etcdFiles = {
  caFile: 'etcd/ca.crt',
  certFile: 'apiserver-etcd-client.crt',
  keyFile: 'apiserver-etcd-client.key',
} as const

const etcdFilePath = (state: StateDir, name: string): string => join(state.dir, 'your-etcd', name)

/** Points to the local copies, because the applied paths are on the other operator's computer. */
const withEtcdFiles = (cluster: Cluster, state: StateDir): Cluster => {
  const { external } = cluster.etcd
  if (!external) return cluster

  const paths = Object.fromEntries(
    Object.entries(etcdFiles).map(([field, name]) => [field, etcdFilePath(state, name)]),
  )
  return { ...cluster, etcd: { external: { ...external, ...paths } } }
}

/**
 * Copies the keys that encrypt Secrets. If this machine is missing keys that other control planes
 * have, the next change is refused and names such a control plane.
 */
const copyEncryptionKeys = async (
  machine: Machine,
  { pki }: StateDir,
  clusters: readonly Cluster[],
): Promise<void> => {
  const text = await machine.read(sharedKeysPath)
  if (text) {
    await adoptEncryption(pki, parseEncryption(text, sharedKeysPath, machine.name))
  } else if (clusters.some(encryptsSecrets) || (await readEncryption(pki))) {
    await adoptEncryption(pki, unencrypted)
  }
}

const copyEtcdFiles = async (machine: Machine, state: StateDir): Promise<void> => {
  await mkdir(dirname(etcdFilePath(state, etcdFiles.caFile)), { recursive: true, mode: 0o700 })
  for (const name of Object.values(etcdFiles)) {
    const content = (await machine.read(`${pkiDir}/${name}`)) ?? ''
    await replaceFile(etcdFilePath(state, name), content, { mode: 0o600 })
  }
}

/** Reads the CA files of a control plane. With an external etcd, it has no etcd CA. */
const readCaFiles = async (
  machine: Machine,
  { etcd }: Cluster,
): Promise<Record<string, string>> => {
  const { address } = machine

  const read = async (name: string): Promise<[string, string]> => {
    const text = await machine.read(`${pkiDir}/${name}`).catch((error: unknown) => {
      throw problemError(
        'adopt-not-possible',
        { address, reason: describeError(error) },
        { cause: error },
      )
    })

    if (text === undefined) {
      throw problemError('adopt-not-possible', { address, reason: `it has no ${pkiDir}/${name}` })
    }

    return [name, text]
  }

  const names = caFileNames.filter((name) => !etcd.external || !name.startsWith('etcd/'))
  const files = Object.fromEntries(await Promise.all(names.map(read)))
  for (const name of successorFileNames) {
    const text = await machine.read(`${pkiDir}/${name}`)
    if (text !== undefined) files[name] = text
  }

  return files
}
