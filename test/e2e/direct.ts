import { openLab } from '../../src/lab/lab.js'
import { loadOrDefault } from '../../src/operate/access/load.js'
import { kubectlFor } from '../../src/operate/reconcile/install/prepare-bundle.js'
import { stateOf } from '../../src/operate/state/state.js'

// The command lines that `quorate ssh` and `quorate kubectl` run for a lab. A start of quorate
// takes several times as long as they do.

export const sshCommand = async (
  state: string,
  file: string,
  machine: string,
): Promise<string[]> => {
  const { fleet } = openLab(await loadOrDefault(file, () => {}), state)
  return fleet.machine(machine).argv()
}

export const kubectlCommand = async (state: string, file: string): Promise<string[]> => {
  const cluster = await loadOrDefault(file, () => {})
  return [
    'env',
    `KUBECONFIG=${stateOf(cluster.name, 'lab', state).kubeconfig}`,
    await kubectlFor(cluster, { emit: () => {}, signal: new AbortController().signal }),
  ]
}
