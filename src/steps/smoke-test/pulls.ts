// The part of a node's smoke test for new registry or proxy settings: the node must still be able
// to pull the images that it runs.

import { sha256 } from '../../base/sha256.js'
import type { ContainerStatus } from '../../client/kubernetes-container.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { queryApiServer } from '../../drain/access.js'
import { listPodsOnNode } from '../../drain/pods.js'
import { isDigest, nameByDigest, parseImageName } from '../../image/reference.js'
import { probeNamespace } from '../../render/probe.js'
import type { StepContext } from '../context.js'
import { buildTestPod } from './manifest.js'
import { diagnoseTestPod, type PodTest, podFailureKeys, runTestPod } from './test-pod.js'
import { warnUntested } from './testability.js'

const listContainerStatuses = ({ status = {} }: Pod): ContainerStatus[] =>
  status.containerStatuses ?? []

/**
 * One image of each registry. It is named by its digest, so that a pull downloads no layer, and
 * does not move a tag on the node.
 */
export const selectTestImages = (pods: readonly Pod[]): string[] => {
  const imageByRegistry = new Map<string, string>()

  for (const pod of pods) {
    const { containers = [], imagePullSecrets } = pod.spec ?? {}
    const isSystemPod = ['kube-system', probeNamespace].includes(pod.metadata.namespace ?? '')

    for (const { name, image = '', imagePullPolicy } of containers) {
      const registry = parseImageName(image)?.registry
      const status = listContainerStatuses(pod).find((candidate) => candidate.name === name)
      const digest = status?.imageID?.split('@')[1]
      if (!registry || !isDigest(digest) || imagePullPolicy === 'Never') continue

      // These images come from the bundle.
      if (isSystemPod && registry === 'registry.k8s.io') continue
      // The test pod has no pull secret, so an image that needs none is the better choice.
      if (imagePullSecrets && imageByRegistry.has(registry)) continue

      imageByRegistry.set(registry, nameByDigest(image, digest))
    }
  }

  return [...imageByRegistry.values()]
}

const hasPulled = (pod: Pod): boolean =>
  listContainerStatuses(pod).some(
    ({ imageID, state }) => imageID || /^(Create|Run)Container/.test(state?.waiting?.reason ?? ''),
  )

/** The command does not exist, so no code of the image runs. */
const buildPullTest = ({ cluster }: StepContext, machine: string, image: string): PodTest => {
  const name = `trial-${machine}-${sha256(image).slice(0, 6)}`
  const container = { image, imagePullPolicy: 'Always', command: ['/quorate-pull-test'] }

  return {
    manifest: buildTestPod(cluster, machine, name, container),
    goal: `pull ${image.split('@')[0]}`,
    inspect: async (client, pod) => (hasPulled(pod) ? [] : [await diagnoseTestPod(client, pod)]),
    isAccepted: () => false,
  }
}

/** The images that the node can pull before a change. Warns about the others. */
export const measurePulls = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const pods = await queryApiServer(ctx, (client) => listPodsOnNode(client, machine))
  const images = selectTestImages(pods)
  if (images.length === 0)
    warnUntested(ctx, machine, 'image pulls', 'the node runs no pulled image')

  const tests = images.map(async (image) => {
    const [failure] = await runTestPod(ctx, {
      ...buildPullTest(ctx, machine, image),
      isAccepted: ({ key }) => key !== podFailureKeys.notStarted,
    })
    if (!failure) return [image]

    const subject = `pulls from ${parseImageName(image)?.registry}`
    warnUntested(ctx, machine, subject, `even before the change, ${failure.message}`)
    return []
  })

  return (await Promise.all(tests)).flat()
}

/** Describes the images that the node can no longer pull. The user can accept that loss. */
export const findPullRegressions = async (
  ctx: StepContext,
  machine: string,
  { pulled = [] }: { pulled?: string[] | undefined },
): Promise<string[]> => {
  const tests = pulled.map((image) => runTestPod(ctx, buildPullTest(ctx, machine, image)))
  const messages = (await Promise.all(tests)).flat().map(({ message }) => message)
  if (!ctx.acceptLoss) return messages

  for (const text of messages) ctx.emit({ type: 'note', level: 'warning', text, machine })
  return []
}
