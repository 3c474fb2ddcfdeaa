import { once } from 'node:events'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { TestCa } from '../../client/support/certificates.js'

/** May take its time. If it returns a node, the pod is bound to it without the scheduler. */
export type PodReviewer = (pod) => Promise<string | undefined>

/** A mutating admission webhook on loopback for new pods. */
export class AdmissionWebhook {
  /** By namespace. */
  readonly reviewers = new Map<string, PodReviewer>()

  private constructor(
    private readonly server: Server,
    private readonly ca: string,
  ) {}

  static async start(authority: TestCa): Promise<AdmissionWebhook> {
    const server = createServer(await authority.leaf('webhook', { ip: ['127.0.0.1'] }))
    const webhook = new AdmissionWebhook(server, authority.ca)

    // Closing an idle connection could fail a request that the API server is just sending.
    server.keepAliveTimeout = 0
    server.on('request', async (request, response) => {
      const review = await json(request).catch(() => undefined)
      response.setHeader('content-type', 'application/json')
      response.end(review && JSON.stringify(await webhook.answer(review)))
    })

    await once(server.listen(0, '127.0.0.1'), 'listening')
    return webhook
  }

  get configuration() {
    const { port } = this.server.address() as AddressInfo
    const caBundle = Buffer.from(this.ca).toString('base64')

    return {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'MutatingWebhookConfiguration',
      metadata: { name: 'pods' },
      webhooks: [
        {
          name: 'pods.example.com',
          clientConfig: { url: `https://127.0.0.1:${port}`, caBundle },
          rules: [
            { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] },
          ],
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          timeoutSeconds: 30,
        },
      ],
    }
  }

  private async answer({ apiVersion, kind, request }) {
    const nodeName = await this.reviewers.get(request.namespace)?.(request.object)
    const operations = [{ op: 'add', path: '/spec/nodeName', value: nodeName }]
    const patch = Buffer.from(JSON.stringify(operations)).toString('base64')
    const mutation = nodeName ? { patchType: 'JSONPatch', patch } : {}

    return { apiVersion, kind, response: { uid: request.uid, allowed: true, ...mutation } }
  }

  stop(): void {
    this.server.close()
    this.server.closeAllConnections()
  }
}
