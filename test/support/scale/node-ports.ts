// What the real control plane reaches on simulated workers: kubelets, test pods and CoreDNS.

import type { Socket as DatagramSocket } from 'node:dgram'
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import type { Server } from 'node:net'
import { parse } from 'yaml'
import { probeName, probePort } from '../../../src/render/probe.js'
import { isServing } from '../../drain/support/pod-facts.js'
import type { Host } from './host.js'
import type { Informer } from './informer.js'
import type { LabSockets } from './lab-sockets.js'

const kubernetesServiceIp = [10, 96, 0, 1]

const serveKubelets = (listener: Server, hosts: readonly Host[]): void => {
  const servers = new Map()

  const createKubeletServer = (host: Host) => {
    const [cert, key] = ['crt', 'key'].map((end) =>
      host.read(`/var/lib/kubelet/pki/kubelet.${end}`),
    )
    const kubeletconfig = parse(host.read('/var/lib/kubelet/config.yaml'))

    return createHttpsServer({ cert, key }, ({ url, socket }, response) => {
      if (!host.runsKubelet) socket.destroy()
      else if (url.startsWith('/configz')) response.end(JSON.stringify({ kubeletconfig }))
      else response.writeHead(404).end()
    })
  }

  listener.on('connection', (socket) => {
    const host = hosts.find(({ address }) => address === socket.localAddress)
    if (!host?.runsKubelet) return socket.destroy()

    if (!servers.has(host)) servers.set(host, createKubeletServer(host))
    servers.get(host).emit('connection', socket)
  })
}

/** Responds as the probe pods do. A connection from one pod to another is not really made. */
const serveTestPods = (listener: Server, hosts: readonly Host[], pods: Informer): void => {
  /** The ready pods of quorate's namespace, by address. */
  const testPods = new Map()
  pods.on('change', (pod, previous) => {
    if ((pod ?? previous).metadata.namespace !== 'quorate-system') return

    testPods.delete(previous?.status.podIP)
    if (pod && isServing(pod)) testPods.set(pod.status.podIP, pod)
  })

  const isOn = (pod): boolean =>
    hosts.some(({ name, bootId }) => name === pod?.spec.nodeName && bootId)

  const connect = (target: string): string | Error => {
    if (target === 'kubernetes.default') return 'Client sent an HTTP request to an HTTPS server.'

    const isProbe = (pod): boolean => pod.metadata.name.startsWith(probeName) && isOn(pod)
    const pod = target.startsWith(probeName)
      ? [...testPods.values()].find(isProbe)
      : testPods.get(target)
    return isOn(pod) ? pod.metadata.name : new Error('no route to host')
  }
  for (const host of hosts) host.connectFromPod = connect

  const server = createHttpServer(({ socket }, response) => {
    const pod = testPods.get(socket.localAddress)
    if (pod && !isOn(pod)) return socket.destroy()

    response.end(pod?.metadata.name)
  })

  listener.on('connection', (socket) => server.emit('connection', socket))
}

/**
 * A name server that knows two Services: that of the API, and that of the test pods. The real
 * control plane asks for them.
 */
const serveNames = (socket: DatagramSocket, probeIp: string): void => {
  socket.on('message', (query, { address, port }) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5)
    const name = question.toString('latin1', 1, question.length - 5).replace(/[^\w-]/g, '.')
    const ip =
      name === `${probeName}.quorate-system.svc.cluster.local`
        ? probeIp.split('.').map(Number)
        : name === 'kubernetes.default.svc.cluster.local' && kubernetesServiceIp

    const isForAddress = question.readUInt16BE(question.length - 4) === 1
    const record = ip && isForAddress ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, ...ip] : []
    const header = [0x85, ip ? 0x80 : 0x83, 0, 1, 0, record.length > 0 ? 1 : 0, 0, 0, 0, 0]

    const parts = [query.subarray(0, 2), Buffer.from(header), question, Buffer.from(record)]
    socket.send(Buffer.concat(parts), port, address)
  })
}

/** Listens until the signal aborts. Returns the function to call when a pod starts. */
export const openNodePorts = async (
  sockets: LabSockets,
  hosts: readonly Host[],
  pods: Informer,
  probeIp: string,
  signal: AbortSignal,
): Promise<(pod, address: string) => Promise<void>> => {
  const closeAtEnd = <T extends { close(): void }>(socket: T): T => {
    signal.addEventListener('abort', () => socket.close())
    return socket
  }

  serveKubelets(closeAtEnd(await sockets.listen(10250)), hosts)
  serveTestPods(closeAtEnd(await sockets.listen(probePort)), hosts, pods)

  const nameServers = new Set<string>()
  return async ({ metadata }, address) => {
    if (metadata.labels?.['k8s-app'] !== 'kube-dns' || nameServers.has(address)) return

    nameServers.add(address)
    serveNames(closeAtEnd(await sockets.bindUdp(address, 53)), probeIp)
  }
}
