import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import { scrapeAccess } from '../../metrics/render/scrape-access.js'
import type { Addon } from './addon.js'
import { localStorage } from './local-storage.js'
import { metricsServer } from './metrics-server.js'
import { networkPolicies } from './network-policies.js'
import { policyRejection } from './policy-rejection.js'

/** The built-in add-ons, keyed by their `only` value in bundle/bundle.yaml. */
export const builtInAddons: Readonly<Record<string, Addon>> = {
  'metrics-server': metricsServer,
  'local-path': localStorage,
  'network-policies': networkPolicies,
}

/** Labels every object of a built-in add-on or a manifest, with `built-in` or `manifests`. */
export const addonLabel = 'quorate.dev/addon'

export const builtInObjects = (cluster: Cluster): KubernetesObject[] =>
  [...Object.values(builtInAddons), policyRejection, scrapeAccess].flatMap((addon) =>
    addon.isOn(cluster) ? addon.objects(cluster) : [],
  )
