import { describeError } from '../base/describe-error.js'
import type { Machine } from '../machine/machine.js'
import { shellQuote } from '../machine/process.js'
import type { Cluster } from '../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../model/node.js'
import { guestFile } from '../package.js'
import { dnsServiceIp, kubernetesServiceIp } from '../render/subnet.js'
import type { NodeServices } from './live.js'

/** The sum of the time limits in the script. */
const scriptTimeoutMs = 3500

const buildScript = (cluster: Cluster): string => {
  const { serviceSubnet, dnsDomain } = cluster.network
  const skippedTests: string[] = []
  if (!hasKubeProxy(cluster)) skippedTests.push('proxy')
  if (!hasCoredns(cluster)) skippedTests.push('dns')

  const args = [
    guestFile('observe/services.pl'),
    kubernetesServiceIp(serviceSubnet),
    dnsServiceIp(serviceSubnet),
    dnsDomain,
    ...skippedTests,
  ]

  return `# guest/observe/services.pl\nexec perl -e ${args.map(shellQuote).join(' ')}\n`
}

/**
 * Tests kube-proxy, a Service and DNS on the node itself, which needs no pod. Throws only the
 * reason of the caller's signal.
 */
export const queryNodeServices = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  cluster: Cluster,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
): Promise<NodeServices> => {
  try {
    const { stdout } = await machine.sh(buildScript(cluster), {
      timeoutMs: deadlineMs + scriptTimeoutMs,
      ...(signal ? { signal } : {}),
    })
    const results = [...stdout.matchAll(/^(proxy|service|dns) (.+)$/gm)].map(([, name, result]) => [
      name,
      result,
    ])

    return { node: machine.name, ...Object.fromEntries(results) }
  } catch (error) {
    signal?.throwIfAborted()
    return { node: machine.name, error: describeError(error) }
  }
}
