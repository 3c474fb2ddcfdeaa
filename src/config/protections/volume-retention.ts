import type { Cluster } from '../../model/cluster.js'
import type { Protection } from './protection.js'

const isUndecided = ({ addons }: Cluster): boolean =>
  addons?.localStorage === true && addons.volumeReclaimPolicy === undefined

const switchOn = (cluster: Cluster): Cluster => ({
  ...cluster,
  addons: { ...cluster.addons, volumeReclaimPolicy: 'Retain' },
})

export const volumeRetention: Protection = {
  title: 'retention of local volumes',
  line: 'spec.addons.volumeReclaimPolicy: Retain',
  isUndecided,
  keep: (cluster, { addons }) =>
    isUndecided(cluster) && addons?.volumeReclaimPolicy === 'Retain' ? switchOn(cluster) : cluster,
  switchOn,
}
