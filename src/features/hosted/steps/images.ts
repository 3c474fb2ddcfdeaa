import { discardError } from '../../../base/trace.js'
import { isUnreachableError } from '../../../machine/ssh-errors.js'
import { nodes } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'
import { hostedImages } from '../render/names.js'
import { listReadyHostNodes, onHostNodes, requireHostAccess } from './host-nodes.js'

/**
 * Label in containerd's store on the images that a hosted cluster uses. It distinguishes them from
 * those of the host cluster itself.
 */
export const hostedImageOwner = (guest: string): string => `quorate-${guest}`

/**
 * Nodes of the host cluster that are missing an image. A node that is not Ready runs no pods and
 * gets them later. Undefined if the API is unreachable.
 */
const findNodesMissingImages = async (ctx: StepContext): Promise<string[] | undefined> => {
  const { cluster, fleet, api } = requireHostAccess(ctx)
  const client = await api(5000)
  if (!client) return undefined

  const ready = await listReadyHostNodes(client)
  const listCommand = `ctr --namespace k8s.io images ls -q 'labels."${hostedImageOwner(ctx.cluster.name)}"==bundle'`
  const requiredImages = Object.values(hostedImages(ctx.cluster))

  const queries = nodes(cluster)
    .filter(({ name }) => ready.has(name))
    .map(async ({ name }) => {
      const { stdout } = await fleet
        .machine(name)
        .sh(listCommand, { timeoutMs: 30_000, allowFailure: true })
        .catch((error: unknown) => {
          // A node that has just failed is still Ready. Treat its images as missing; `onHostNodes`
          // skips it later.
          if (isUnreachableError(error)) {
            discardError(error)
            return { stdout: '' }
          }

          throw error
        })

      const presentImages = stdout.split('\n')
      return requiredImages.every((image) => presentImages.includes(image)) ? [] : [name]
    })

  return (await Promise.all(queries)).flat()
}

/**
 * Uploads the control plane images to the host cluster. Its workers do not have them, and the host
 * cluster may run another version of Kubernetes.
 */
export const sendHostedImages: StepWork = {
  observe: async (ctx) => {
    const nodeNames = await findNodesMissingImages(ctx)
    if (!nodeNames) return { state: 'todo', reason: 'the host cluster does not respond' }

    return nodeNames.length === 0
      ? { state: 'done' }
      : { state: 'todo', reason: `not on ${nodeNames.join(', ')}` }
  },
  run: async (ctx) => {
    const { cluster } = requireHostAccess(ctx)
    const { uploadToHost } = ctx
    const nodeNames = await findNodesMissingImages(ctx)
    if (!nodeNames) {
      throw problemError('host-cluster-unreachable', { host: cluster.name, seconds: 5 })
    }
    if (!uploadToHost) throw problemError('programs-missing', {}, { machine: nodeNames.join(', ') })

    await onHostNodes(ctx, nodeNames, uploadToHost)
  },
}
