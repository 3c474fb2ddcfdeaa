import { faultTable } from '../../../src/drill/faults/table.js'
import { example } from '../faults/support/examples.js'
import { buildApiState, toCluster } from '../kubeconfig/support/api-state.js'

const built = example('stacked')
const kubeconfig = toCluster(buildApiState('cp-1 cp-2 cp-3 w-1 w-2'))
const { apiOnly: _, ...observation } = kubeconfig.observed

/** One cluster of each kind. Those that quorate has not built have the timing of Kubernetes. */
export const clusters = { built, observed: { ...built, observed: observation }, kubeconfig }

export const getFault = (id: string) => {
  const fault = faultTable.find((candidate) => candidate.id === id)
  if (!fault) throw new Error(`no fault ${id}`)
  return fault
}

export const getMachines = (cluster, ...names: string[]) =>
  cluster.machines.filter(({ name }) => names.includes(name))
