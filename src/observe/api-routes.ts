// Tests each node's route to the API: connects repeatedly from the node, and identifies the API
// server behind each connection by the serial number of its certificate.

import { X509Certificate } from 'node:crypto'
import { describeError } from '../base/describe-error.js'
import { splitPemBlocks } from '../base/pem.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { apiServerCount, type Cluster, nodes } from '../model/cluster.js'
import { nodeEndpointUrl } from '../render/endpoint.js'
import type { ApiRouteFacts } from './live.js'

/**
 * Number of connections after which a balancer with round robin or least connections has used every
 * server.
 */
const getAttemptCount = (cluster: Cluster): number => 2 * apiServerCount(cluster) + 2
const attemptTimeoutMs = 3000
const caFile = '/etc/kubernetes/pki/ca.crt'

/** The first certificate in a Certificate message of TLS 1.2 or 1.3 (RFC 8446, section 4.4.2). */
const extractLeaf = (message: Buffer): Buffer => {
  const headerBytes = 4
  const lengthBytes = 3

  // In TLS 1.2, the list fills the message. TLS 1.3 has one byte before it, for an empty context.
  const isTls12 =
    message.readUIntBE(headerBytes, lengthBytes) === message.length - headerBytes - lengthBytes
  const list = message.subarray(headerBytes + (isTls12 ? 0 : 1) + lengthBytes)

  return list.subarray(lengthBytes, lengthBytes + list.readUIntBE(0, lengthBytes))
}

const findServerCertificate = (output: string): string | Buffer | undefined => {
  const hex = /^handshake ([0-9a-f]+)$/m.exec(output)?.[1]
  return hex ? extractLeaf(Buffer.from(hex, 'hex')) : splitPemBlocks(output, 'CERTIFICATE')[0]
}

/**
 * Parses the output of the script: one line for each attempt, then the certificate chain of the
 * server, leaf first.
 */
export const parseApiRoute = (
  node: string,
  text: string,
  findMachineBySerial: (serial: string) => string | undefined,
): ApiRouteFacts => {
  const attempts = text.split(/^try /m).slice(1)
  const servers = new Set<string>()
  const failures: string[] = []

  for (const attempt of attempts) {
    const [status = '', ...errorWords] = (attempt.split('\n')[0] ?? '').split(' ')
    const certificate = findServerCertificate(attempt)
    const server = certificate
      ? findMachineBySerial(new X509Certificate(certificate).serialNumber)
      : undefined

    if (status === '200') {
      servers.add(server ?? 'an unknown server')
    } else if (status === '000') {
      // curl prints 000 if it got no HTTP response.
      failures.push(errorWords.join(' ') || 'no response')
    } else {
      failures.push(server ? `HTTP ${status} of ${server}` : `HTTP ${status}`)
    }
  }

  return {
    node,
    tries: attempts.length,
    failed: failures.length,
    servers: [...servers].sort(),
    ...(failures[0] ? { error: failures[0] } : {}),
  }
}

/**
 * Tests how every node reaches the API: through its own proxy, or through the balancer. A machine
 * that does not respond is reported with zero tries.
 */
export const testApiRoutes = async (
  cluster: Cluster,
  getMachine: (name: string) => Machine,
  findMachineBySerial: (serial: string) => string | undefined,
  options: { signal?: AbortSignal },
): Promise<ApiRouteFacts[]> => {
  const tries = getAttemptCount(cluster)

  return await Promise.all(
    nodes(cluster).map(async ({ name }): Promise<ApiRouteFacts> => {
      try {
        const script = guestScript('observe/api-responses.sh', {
          url: nodeEndpointUrl(cluster),
          ca: caFile,
          tries,
          timeout: attemptTimeoutMs / 1000,
        })

        const result = await getMachine(name).sh(script, {
          timeoutMs: tries * attemptTimeoutMs + 5000,
          allowFailure: true,
          ...options,
        })

        return parseApiRoute(name, result.stdout, findMachineBySerial)
      } catch (error) {
        if (options.signal?.aborted) throw options.signal.reason
        return { node: name, tries: 0, failed: 0, servers: [], error: describeError(error) }
      }
    }),
  )
}
