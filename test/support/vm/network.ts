import { execFileSync } from 'node:child_process'
import { installPackages } from './image.js'
import type { Kernel } from './kernel.js'

/** Network of virtual machines, as a namespace of this computer. It has no route to the outside. */
const namespace = 'quorate-test-vm'

/** The prefix that runs a local command in the machines' network. */
export const inNetwork: readonly [string, ...string[]] = [
  'nsenter',
  `--net=/run/netns/${namespace}`,
  '--',
]

export const removeNetwork = (): void => {
  execFileSync('sh', [
    '-c',
    `if [ -e /run/netns/${namespace} ]; then ip netns delete ${namespace}; fi`,
  ])
}

/**
 * Creates a bridge with this address, and the network cards card1, card2 ... Removes the remains of
 * a killed run. QEMU needs tap devices. A user mode kernel reads raw packets, so the devices must
 * not leave checksums and segments to hardware.
 */
export const createVmNetwork = (address: string, cards: number, kernel: Kernel): void => {
  installPackages('iproute2', 'ethtool')
  removeNetwork()

  const card =
    kernel.kind !== 'user-mode'
      ? 'ip netns exec "$0" ip tuntap add "card$n" mode tap; ip -n "$0" link set "card$n" master bridge up'
      : `ip -n "$0" link add "card$n" type veth peer name "port$n"
  for end in "card$n" "port$n"; do ip netns exec "$0" ethtool -K "$end" tx off rx off sg off tso off gso off gro off >/dev/null; done
  ip -n "$0" link set "port$n" master bridge up
  ip -n "$0" link set "card$n" promisc on up`

  const script = `set -e
ip netns add "$0"
ip -n "$0" link set lo up
ip -n "$0" link add bridge type bridge
ip -n "$0" addr add "$1" dev bridge
ip -n "$0" link set bridge up
for n in $(seq "$2"); do
  ${card}
done`

  execFileSync('sh', ['-c', script, namespace, address, String(cards)])
}
