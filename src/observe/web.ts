// Tests MetalLB end to end: requests quorate's test Service of type LoadBalancer from outside the
// cluster.

import { describeError } from '../base/describe-error.js'
import { fallBackTo } from '../base/trace.js'
import type { CallOptions } from '../client/http.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ServiceL2Status } from '../client/kubernetes-metallb.js'
import type { Service } from '../client/kubernetes-network.js'
import type { Dial } from '../client/transport.js'
import { metallbNamespace } from '../features/addons/render/metallb.js'
import { probeNamespace } from '../render/probe.js'
import { webName } from '../render/web.js'
import type { WebResponse } from './live.js'
import { readLastWarning } from './pod-failures.js'

/** Sends a GET request like any client on the machines' network. Returns the body. */
const httpGet = async (
  dial: Dial,
  host: string,
  { deadlineMs = 2000, signal }: CallOptions,
): Promise<string> => {
  const socket = await dial(host, 80, { timeoutMs: deadlineMs, ...(signal ? { signal } : {}) })
  const timer = setTimeout(
    () => socket.destroy(new Error(`no answer within ${deadlineMs} ms`)),
    deadlineMs,
  )

  try {
    let text = ''
    const completion = new Promise<void>((resolve, reject) => {
      // Waits for the end of the response, not of the connection, which a device in between may
      // keep open longer.
      socket.on('data', (chunk: Buffer) => {
        text += chunk.toString('utf8')
        const contentLength = Number(/^content-length: *(\d+)/im.exec(text)?.[1] ?? Number.NaN)
        const headerEnd = text.indexOf('\r\n\r\n')
        if (headerEnd !== -1 && text.length >= headerEnd + 4 + contentLength) resolve()
      })

      socket.once('end', resolve)
      socket.once('close', resolve)
      socket.once('error', reject)
    })

    // A connection of a lab may be paused at first.
    socket.resume()
    socket.write(`GET / HTTP/1.0\r\nHost: ${host}\r\n\r\n`)
    await completion

    const [headers = '', body = ''] = text.split('\r\n\r\n')
    if (!/^HTTP\/1\.\d 200/.test(headers)) {
      throw new Error(headers.split('\r\n')[0] || 'the connection was closed without a response')
    }

    return body.trim()
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

/**
 * The node that announces the Service. The record of a dead node stays until its speaker restarts,
 * so the newest record counts.
 */
const findAnnouncingNode = (items: readonly ServiceL2Status[]): string | undefined =>
  items
    .filter(
      ({ status }) => status?.serviceName === webName && status.serviceNamespace === probeNamespace,
    )
    .sort((a, b) =>
      (b.metadata.creationTimestamp ?? '').localeCompare(a.metadata.creationTimestamp ?? ''),
    )[0]?.status?.node

/** A failed request is returned as `ok: false`. Throws if the Service cannot be read. */
export const queryTestWebServer = async (
  client: KubernetesClient,
  dial: Dial,
  options: CallOptions,
): Promise<WebResponse> => {
  const service = await client.find<Service>(
    `/api/v1/namespaces/${probeNamespace}/services/${webName}`,
    options,
  )
  if (!service) return { ok: false, detail: 'its Service is not declared' }

  const status = service.status
  const address = status?.loadBalancer?.ingress?.[0]?.ip
  if (!address) {
    const warning = await readLastWarning(client, service, options).catch(fallBackTo(undefined))
    const reason = warning ? ` (${warning})` : ''
    return { ok: false, detail: `no address of the pool was handed out yet${reason}` }
  }

  const announcements = await client
    .list(`/apis/metallb.io/v1beta1/namespaces/${metallbNamespace}/servicel2statuses`, options)
    .catch(fallBackTo({ items: [] }))
  const announcer = findAnnouncingNode(announcements.items)
  const location = { address, ...(announcer ? { announcer } : {}) }

  try {
    const body = await httpGet(dial, address, options)
    return { ...location, ok: body.startsWith(`${webName}-`), detail: body.slice(0, 100) }
  } catch (error) {
    if (options.signal?.aborted) throw options.signal.reason
    return { ...location, ok: false, detail: describeError(error) }
  }
}
