import { getTiming } from '../../../config/timing.js'
import { buildJoinParameters } from '../../../etcd/join.js'
import { guestScript } from '../../../machine/guest-script.js'
import { etcdMachines } from '../../../model/cluster.js'
import type { FileSpec } from '../../../model/managed-file.js'
import { guestFile } from '../../../package.js'
import { apiServerUrl } from '../../../render/endpoint.js'
import { etcdClientUrl, etcdPeerUrl } from '../../../render/etcd.js'
import type { FaultContext, Mechanism } from '../fault.js'
import { getFaultDir } from './names.js'

/** Functions for the fault scripts, which source them from their own directory. */
const libraryScripts = [
  'functions.sh',
  'program.sh',
  'etcd-disk.sh',
  'loop-devices.sh',
  'cgroups.sh',
]

const buildEtcdParameters = ({ cluster, machine }: FaultContext): Record<string, string> => {
  const otherMembers = etcdMachines(cluster).filter((member) => member.name !== machine.name)

  return {
    member: machine.name,
    PEER: etcdPeerUrl(machine),
    OTHERS: otherMembers.map(etcdClientUrl).join(',') || 'none',
    server_ready: `${apiServerUrl(machine)}/readyz`,
  }
}

const renderScripts = (mechanism: Mechanism, context: FaultContext): Record<string, string> => {
  if (mechanism.kind !== 'script') return {}

  const { cluster, machine } = context
  return {
    'fault.sh': guestScript(`faults/${mechanism.script}.sh`, mechanism.parameters(context)),
    'etcd.sh': guestScript('faults/etcd.sh', buildEtcdParameters(context)),
    'join.sh': guestScript(
      'etcd/join.sh',
      buildJoinParameters(cluster, machine, getTiming(cluster)),
    ),
    ...Object.fromEntries(libraryScripts.map((name) => [name, guestFile(`faults/${name}`)])),
  }
}

/** The files that a fault keeps on a machine until it has been reverted. */
export interface FaultFiles {
  files: FileSpec[]
  /** Whether the fault has a `prepare` action. */
  prepares: boolean
}

/** Renders everything that a machine needs to inject a fault and to revert it on its own. */
export const renderFaultFiles = (
  title: string,
  mechanism: Mechanism,
  context: FaultContext,
): FaultFiles => {
  const contentByName: Record<string, string> = {
    title: `${title}\n`,
    'end.sh': guestFile('faults/undo/end.sh'),
    ...renderScripts(mechanism, context),
  }

  return {
    files: Object.entries(contentByName).map(([name, content]) => ({
      path: `${getFaultDir(context.id)}/${name}`,
      content,
      mode: 0o600,
    })),
    prepares: /^prepare\(\)/m.test(contentByName['fault.sh'] ?? ''),
  }
}
