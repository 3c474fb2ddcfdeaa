import { describeError } from '../../src/base/describe-error.js'
import { getPemField, parseKubeconfigContext } from '../../src/client/kubeconfig.js'
import { KubernetesClient } from '../../src/client/kubernetes.js'
import type { Fleet } from '../../src/machine/fleet.js'
import { type Cluster, controlPlanes } from '../../src/model/cluster.js'

const intervalMs = 250
const deadlineMs = 5000

/**
 * Writes a ConfigMap through the endpoint four times a second, without retries, while `work` runs.
 * It needs only admin.conf, so it is the same for every installer.
 */
export const writeDuring = async (
  cluster: Cluster,
  fleet: Fleet,
  work: () => Promise<unknown>,
): Promise<{ seconds: number; requests: number; failed: number }> => {
  const machine = fleet.machine(controlPlanes(cluster)[0]?.name ?? '')
  const kubeconfig = parseKubeconfigContext(
    (await machine.read('/etc/kubernetes/admin.conf')) ?? '',
  )
  const tls = {
    ca: getPemField(kubeconfig.cluster, 'certificate-authority').text ?? '',
    cert: getPemField(kubeconfig.user, 'client-certificate').text ?? '',
    key: getPemField(kubeconfig.user, 'client-key').text ?? '',
  }

  const { address: host, port } = cluster.endpoint
  const client = new KubernetesClient({ host, port, tls, dial: fleet.dial, deadlineMs })
  const metadata = { name: 'benchmark', namespace: 'default' }
  await client.create({ apiVersion: 'v1', kind: 'ConfigMap', metadata })

  const requests: Promise<void>[] = []
  let failed = 0

  const write = async (): Promise<void> => {
    try {
      const path = '/api/v1/namespaces/default/configmaps/benchmark'
      const body = { metadata, data: { count: String(requests.length) } }
      const { status } = await client.raw('PUT', path, { body })
      if (status !== 200) throw new Error(`status ${status}`)
    } catch (error) {
      failed++
      console.error(`${new Date().toISOString()} a write failed: ${describeError(error)}`)
    }
  }

  const startedMs = performance.now()
  const timer = setInterval(() => requests.push(write()), intervalMs)
  try {
    await work().finally(() => clearInterval(timer))
    const seconds = (performance.now() - startedMs) / 1000
    await Promise.all(requests)

    return { seconds, requests: requests.length, failed }
  } finally {
    client.close()
  }
}
