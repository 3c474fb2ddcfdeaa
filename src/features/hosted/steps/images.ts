import { discardError } from '../../../base/trace.js'
import { isSilence } from '../../../machine/ssh-errors.js'
import { nodes } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'
import { hostedImages } from '../render/names.js'
import { hostOf, onHostNodes, readyNodes } from './host-nodes.js'

/**
 * Label in containerd's store on the images that a hosted cluster uses. It distinguishes them from
 * those of the host cluster itself.
 */
export const hostedImageOwner = (guest: string): string => `quorate-${guest}`

/**
 * Nodes of the host cluster without all images. A node that is not Ready runs no pods and gets them
 * later. Undefined without an API.
 */
const nodesWithout = async (ctx: StepContext): Promise<string[] | undefined> => {
  const { cluster, fleet, api } = hostOf(ctx)
  const client = await api(5000)
  if (!client) return undefined

  const ready = await readyNodes(client)
  const question = `ctr --namespace k8s.io images ls -q 'labels."${hostedImageOwner(ctx.cluster.name)}"==bundle'`
  const desired = Object.values(hostedImages(ctx.cluster))

  const asked = nodes(cluster)
    .filter(({ name }) => ready.has(name))
    .map(async ({ name }) => {
      const { stdout } = await fleet
        .machine(name)
        .sh(question, { timeoutMs: 30_000, allowFailure: true })
        .catch((error: unknown) => {
          // A node that has just failed is still Ready.
          if (isSilence(error)) {
            discardError(error)
            return { stdout: '' }
          }

          throw error
        })

      const found = stdout.split('\n')
      return desired.every((image) => found.includes(image)) ? [] : [name]
    })

  return (await Promise.all(asked)).flat()
}

/**
 * Workers of the host cluster do not have these images, and the host cluster may run another
 * version of Kubernetes.
 */
export const sendHostedImages: StepWork = {
  observe: async (ctx) => {
    const without = await nodesWithout(ctx)
    if (!without) return { state: 'todo', reason: 'the host cluster does not answer' }

    return without.length === 0
      ? { state: 'done' }
      : { state: 'todo', reason: `not on ${without.join(', ')}` }
  },
  run: async (ctx) => {
    const { cluster } = hostOf(ctx)
    const { uploadToHost } = ctx
    const without = await nodesWithout(ctx)
    if (!without) throw problemError('host-cluster-unreachable', { host: cluster.name, seconds: 5 })
    if (!uploadToHost) throw problemError('programs-missing', {}, { machine: without.join(', ') })

    await onHostNodes(ctx, without, uploadToHost)
  },
}
