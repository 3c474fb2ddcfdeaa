import type { Responder } from '../../../support/fake-machine.js'

/** Stands in for guest/preflight/packets.pl on fake machines. By default, everything arrives. */
export const createFakeNetwork = ({
  delivers = (_packet): boolean => true,
  letsOut = (_packet): boolean => true,
  getMtu = (_host): number => 1500,
  getRoute = (_host, _target): string => 'direct eth0',
} = {}) => {
  const listeners = new Map()
  const packets = []

  const respond: Responder = (script, { name, address }, { onLine, stdin }) => {
    if (!script.startsWith('# guest/preflight/packets.pl')) return {}

    if (onLine) {
      const targets = script
        .trim()
        .split('\n')
        .at(-1)
        .match(/\d+(\.\d+){3}/g)
      for (const target of targets) onLine(`route ${target} ${getRoute(name, target)}`)
      onLine(`listening eth0 ${getMtu(name)} 0`)
      listeners.set(address, onLine)
      return {}
    }

    let stdout = ''
    for (const line of String(stdin).trim().split('\n')) {
      const [id, peer, source, destination, kind, , bytes] = line.split(' ')
      const isForeign = source !== address || destination !== peer
      const packet = { from: name, source, destination, isForeign, kind, bytes: Number(bytes) }
      packets.push(packet)

      if (!letsOut(packet)) stdout += `${id}\n`
      else if (delivers(packet)) listeners.get(peer)(`received ${id}`)
    }

    return { stdout }
  }

  return { respond, packets }
}
