import { pauseImage } from '../../../src/render/containerd.js'

export const waitOptions = { timeout: 90_000, interval: 1000 }

/** A Deployment with one pod that does nothing. */
export const deployment = (
  name: string,
  spec = {},
  labels: Record<string, string> = { app: name },
) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name, namespace: 'default' },
  spec: {
    selector: { matchLabels: labels },
    template: {
      metadata: { labels },
      spec: { containers: [{ name, image: pauseImage }], ...spec },
    },
  },
})

export const toYamlDocuments = (...objects: object[]): string =>
  objects.map((object) => JSON.stringify(object)).join('\n---\n')

/** Shell text that runs a command in the network of a pod of the node, as root. */
export const fromPod = (command: string): string =>
  `nsenter --net="$(ls -d /run/netns/cni-* | head -n 1)" ${command}`
