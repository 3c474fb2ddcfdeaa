import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, vi } from 'vitest'
import { optionalPartNames } from '../../../src/bundle/bundle-spec.js'
import type { Event } from '../../../src/model/event.js'
import { labState } from '../lab/lab-state.js'
import { type CommandExit, quorate, type RunOptions } from '../lab/quorate.js'
import type { Habits } from './habits.js'
import { openHosts, type Shape } from './hosts.js'
import { bundled, type Release, unpinned } from './releases.js'
import { startCluster } from './saved.js'

export const waitOptions = { timeout: 180_000, interval: 1000 }

/**
 * A cluster that kubeadm built, and its user's computer, for a test file. Call `start` first.
 * It is removed at the end of the file.
 */
export const ownersCluster = (
  shape: Shape,
  labName: string,
  release: Release = unpinned,
  habits: Habits = {},
) => {
  const { root, clean } = labState(labName)
  const cwd = mkdtempSync(join(root, 'owner-'))
  const cluster = openHosts(shape, release, labName, root, habits)
  afterAll(async () => {
    await cluster.lab.fleet.close()
    await clean()
  })

  const run = (args: readonly string[], options: Partial<RunOptions> = {}): Promise<CommandExit> =>
    quorate(args, { state: join(cwd, 'state'), cwd, prefix: cluster.prefix, ...options }).ended

  /** Runs quorate and returns its output. Fails unless it exits with this status. */
  const ends = async (
    exit: number,
    args: readonly string[],
    options: Partial<RunOptions> = {},
  ): Promise<string> => {
    const result = await run(args, options)
    expect(result.exit, `${args.join(' ')}\n${result.out.slice(-8000)}\n${result.err}`).toBe(exit)
    return result.out
  }

  const ok = (...args: string[]): Promise<string> => ends(0, args)

  /** Kills a command when an event matches. Fails if it exits first. */
  const killedAt = async (
    args: readonly string[],
    matches: (event: Event) => boolean,
  ): Promise<void> => {
    let isKilled = false

    const onEvent: RunOptions['onEvent'] = (event, { pid }) => {
      if (isKilled || !matches(event)) return
      isKilled = true
      process.kill(pid, 'SIGKILL')
    }

    await ends(137, [...args, '-o', 'events'], { onEvent })
  }

  /** What a takeover must not change. A restarted container has another id. */
  const readInvariants = async () => {
    const pod = '{.metadata.name} {.metadata.uid} {.status.podIP} {..containerID} {..restartCount}'
    return {
      pods: await cluster.kubectl(
        `-n shop get pods -o jsonpath='{range .items[*]}${pod}{"\\n"}{end}'`,
      ),
      keys: await cluster.sh(
        'cp-1',
        'cd /etc/kubernetes/pki; sha256sum ca.* sa.* etcd/ca.* front-proxy-ca.*',
      ),
      worker: await cluster.kubectl(
        `get node w-1 -o jsonpath='{.metadata.uid} {.spec.podCIDR} {.metadata.labels.shop\\.example/tier}'`,
      ),
      binaries: await cluster.sh(
        'w-1',
        'for name in kubelet containerd; do readlink "/proc/$(pgrep -x $name)/exe"; done; ls /etc/cni/net.d',
      ),
    }
  }

  let before: Awaited<ReturnType<typeof readInvariants>>

  /**
   * Fails unless the application works and was never restarted, and the user's settings apply. It
   * uses the kubeconfig from `kubeadm init`.
   */
  const expectUndisturbed = async (): Promise<void> => {
    expect(await readInvariants()).toEqual(before)
    expect(await cluster.kubectl('-n shop logs till')).toContain('the till is open')

    const curl = (args: string): Promise<string> =>
      cluster.kubectl(`-n shop exec till -- sh -c 'curl -sS -m 20 ${args} 2>&1 || :'`)

    expect(await curl('http://web.shop/hostname')).toMatch(/^web-/)
    expect(await curl('-v --connect-timeout 2 http://db.shop.example:1')).toContain(
      'Trying 10.99.0.99',
    )
    expect(
      JSON.parse(await cluster.kubectl('get --raw /api/v1/nodes/w-1/proxy/configz')).kubeletconfig
        .maxPods,
    ).toBe(150)

    for (const name of (
      await cluster.kubectl('get nodes -l node-role.kubernetes.io/control-plane -o name')
    ).match(/cp-\d/g) ?? []) {
      expect(await cluster.sh(name, 'pgrep -a kube-apiserver'), name).toContain('--event-ttl=2h')

      const { address } = cluster.lab.fleet.machine(name)
      const logsArgs = `--server https://${address}:6443 --tls-server-name api.shop.example -n shop logs till`
      expect(await cluster.kubectl(logsArgs), name).toContain('the till is open')

      await vi.waitFor(
        () => cluster.sh(name, 'grep -q pods/till/log /var/log/kubernetes/*audit*.log'),
        waitOptions,
      )
    }
  }

  /**
   * Gives quorate the binaries of a Kubernetes version and of its etcd. The user's computer has no
   * route out of the lab to download them.
   */
  const provide = async ({ version, programs, tags }: Release): Promise<void> => {
    const etcd = `etcd-${tags.etcd.split('.', 2).join('.')}`
    const flags = [
      ...(version === bundled.version ? [] : ['--from', await programs(), '--source', 'modules']),
      ...(optionalPartNames.includes(etcd) ? ['--with', etcd] : []),
    ]
    if (flags.length > 0) await ends(0, ['bundle', 'build', version, ...flags], { prefix: [] })
  }

  const start = async (): Promise<void> => {
    await provide(release)
    await startCluster(cluster)
    before = await readInvariants()
    await vi.waitFor(expectUndisturbed, waitOptions)
  }

  return { ...cluster, cwd, provide, start, run, ends, ok, killedAt, expectUndisturbed }
}

export type Owner = ReturnType<typeof ownersCluster>
