import { afterAll, beforeAll } from 'vitest'
import type { Kernel } from './kernel.js'
import { startMachine, type VirtualMachine, type VmScriptResult } from './machine.js'

/**
 * What typical computers have: swap, a firewall that neither accepts nor forwards packets, and
 * Docker with a container that serves a page.
 */
const setupScript = `set -e
fallocate -l 512M /srv/quorate/swap; chmod 600 /srv/quorate/swap; mkswap /srv/quorate/swap >/dev/null; swapon /srv/quorate/swap
nft 'table inet owner { chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established accept; }; }'
systemctl is-system-running --wait || true
tar -C / -c bin/busybox | docker import - owner:1 >/dev/null
docker run -d -p 8080:80 owner:1 /bin/busybox sh -c 'echo hello >/index.html; exec /bin/busybox httpd -f -p 80 -h /' >/dev/null
iptables -P FORWARD DROP
. /etc/os-release; echo "$PRETTY_NAME, $(uname -mrs), $(docker --version), security modules: $(cat /sys/kernel/security/lsm)"`

export interface Computer {
  /** Runs a script in the clone of the computer. */
  attempt(script: string): Promise<VmScriptResult>
  /** Also prints the script and its output, and throws if it fails. */
  sh(script: string): Promise<string>
}

/** Starts an ordinary Linux computer for the tests of a suite, and removes it after them. */
export const ordinaryComputer = (
  kernel: Kernel | undefined,
  slowdowns: Record<Kernel['kind'], number>,
): Computer => {
  let vm: VirtualMachine

  const attempt = (script: string): Promise<VmScriptResult> =>
    vm.sh(`cd /srv/quorate/clone
export QUORATE_REGISTRIES=localhost QUORATE_NO_BUILD=1 QUORATE_CACHE=/srv/quorate/cache QUORATE_STATE=/srv/quorate/state PATH=$PWD/.quorate/node/bin:$PATH
${script}`)

  const sh = async (script: string): Promise<string> => {
    const { exit, output } = await attempt(script)
    console.log(`$ ${script.trim()}\n${output}`)
    if (exit !== 0) throw new Error(`exit status ${exit}: ${script}\n${output}`)
    return output
  }

  beforeAll(async () => {
    if (kernel) vm = await startMachine(kernel, { use: 'lab', slowdown: slowdowns[kernel.kind] })
    await sh(setupScript)
  })
  afterAll(() => vm?.remove())

  return { attempt, sh }
}
