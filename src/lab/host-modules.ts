import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import { ensureHostPackages } from '../bundle/host-packages.js'
import { isDualStack } from '../features/dual-stack/model.js'
import { proxyModules } from '../features/proxy-mode/model.js'
import { runProcess } from '../machine/process.js'
import type { Cluster } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'

/**
 * Loads br_netfilter for network plugins that connect pods with a bridge. The machines of a lab
 * share the kernel modules of this computer and cannot load this one. The kernel loads all other
 * modules that they need on demand, for which it also uses modprobe. A computer without modprobe
 * may have them all built in. `directory` is for tests.
 */
export const loadBridgeFilter = async (
  emit: Emit = () => undefined,
  directory = '/proc/sys/net/bridge',
): Promise<void> => {
  if (existsSync(directory)) return

  await ensureHostPackages(emit, 'modules').catch(fallBackTo(undefined))
  await runProcess(['modprobe', 'br_netfilter'], { timeoutMs: 10_000 }).catch(fallBackTo(undefined))
  if (existsSync(directory)) {
    // Otherwise, the firewall of this computer would also apply to virtual machines on its bridges.
    // Each lab machine has its own settings.
    for (const protocol of ['iptables', 'ip6tables', 'arptables']) {
      await writeFile(`${directory}/bridge-nf-call-${protocol}`, '0')
    }
    return
  }

  const text =
    'the kernel module br_netfilter cannot be loaded: pods of one machine may not reach each other through Services'
  emit({ type: 'note', level: 'warning', text })
}

/** Loads the modules that only some clusters need. Throws kernel-module-missing. */
export const requireModules = async (cluster: Cluster): Promise<void> => {
  const pathByModule = {
    ...proxyModules(cluster),
    ...(isDualStack(cluster) ? { ipv6: '/proc/sys/net/ipv6' } : {}),
  }

  for (const [name, path] of Object.entries(pathByModule)) {
    if (existsSync(path)) continue

    const cause = await runProcess(['modprobe', name], { timeoutMs: 10_000 }).catch(
      (error: unknown) => error,
    )
    if (!existsSync(path)) throw problemError('kernel-module-missing', { modules: name }, { cause })
  }
}
