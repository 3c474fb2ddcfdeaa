import { beforeAll, describe, expect, it } from 'vitest'
import { findKernel } from '../../support/vm/kernel.js'
import { kubectl, singleHost } from '../../support/vm/single-host.js'

const kernel = findKernel()
const table = 'inet kube-network-policies'

const policy = (name: string, namespace: string, spec: object) => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name, namespace },
  spec,
})

const onlyFriends = policy('only-friends', 'default', {
  podSelector: { matchLabels: { run: 'server' } },
  ingress: [{ from: [{ podSelector: { matchLabels: { run: 'friend' } } }] }],
})

const denyAll = (namespace: string) =>
  policy('deny-all', namespace, { podSelector: {}, policyTypes: ['Ingress', 'Egress'] })

describe.skipIf(!kernel || kernel.kind === 'emulated')(
  'NetworkPolicies on a host whose file does not mention them',
  () => {
    const { sh, run } = singleHost(kernel, 'network-policies')
    let server: string

    const ok = async (spec: object, command: string): Promise<string> => {
      const { exit, output } = await run(spec, command)
      expect(exit, output).toBe(0)
      return output
    }

    /** A user mode kernel has no modules, so `check` doubts that it could load them after a boot. */
    const listUnpassedChecks = async (): Promise<string[]> => {
      const { output } = await run({}, 'check', '--output', 'wide')
      expect(output).toMatch(/^workload\/names +True/m)
      expect(output).not.toContain('may forbid')

      const ids = output.match(/^\S+(?= +(False|Unknown) )/gm) ?? []
      return ids.filter((id) => id !== 'machines/startup')
    }

    const create = (...items: object[]) =>
      sh(
        `echo '${JSON.stringify({ apiVersion: 'v1', kind: 'List', items })}' | ${kubectl} create -f -`,
      )

    /** The server's response to a pod. curl exits with 28 on a timeout. */
    const requestFromPod = (pod: string): Promise<string> =>
      sh(`nsenter --net -t $(pgrep -f '^/agnhost netexec --http-port=${{ friend: 8082, stranger: 8083 }[pod]}') \
curl -s -m 3 http://${server}:8081/hostname || echo "status $?"`)

    const expectResponses = (expected: string[]) =>
      expect
        .poll(async () => [await requestFromPod('friend'), await requestFromPod('stranger')], {
          timeout: 240_000,
          interval: 1000,
        })
        .toEqual(expected)

    const enforced = ['server', 'status 28']
    const ignored = ['server', 'server']

    beforeAll(async () => {
      await ok({}, 'apply')

      server = await sh(`set -e
image=$(ctr -n k8s.io images ls -q | grep -m1 'agnhost:')
port=8081
for pod in server friend stranger; do
  ${kubectl} run $pod --image="$image" -- netexec --http-port=$port --udp-port=-1 >/dev/null 2>&1
  port=$((port + 1))
done
${kubectl} wait --for=condition=Ready --timeout=240s pod --all >/dev/null
${kubectl} get pod server -o 'jsonpath={.status.podIP}'`)
    }, 900_000)

    it('drop the connection that they deny, and no other', async () => {
      await expectResponses(ignored)
      await create(onlyFriends)
      await expectResponses(enforced)
    })

    it("spare quorate's pods and checks, also if they deny everything", async () => {
      await create(denyAll('quorate-system'), denyAll('kube-system'))

      const output = await ok({}, 'apply')
      expect(output).toMatch(/(\d+) of \1 necessary checks pass/)
      expect(await listUnpassedChecks()).toEqual([])
    })

    it('are enforced again after a firewall has removed the rules, without a default route', async () => {
      await sh(`set -e; ip route del default; nft delete table ${table}`)
      expect(await requestFromPod('stranger')).toBe('server')

      await expectResponses(enforced)
      await sh('ip route add default via 10.99.0.254')
    })

    it('are ignored with false, which leaves no rule behind', async () => {
      await ok({ addons: { networkPolicies: false } }, 'apply')

      await expectResponses(ignored)
      expect(await sh('nft list tables')).not.toContain(table)
    })

    it('fail the check, and hold back the default, while they have had no effect', async () => {
      expect(await listUnpassedChecks()).toEqual(['cluster/network-policies'])
      expect(await ok({}, 'plan')).toMatch(/NetworkPolicy default\/only-friends has had no effect/)
    })

    it('get the default in the existing cluster once those are deleted', async () => {
      await sh(`${kubectl} delete networkpolicy --all --all-namespaces`)

      // With one CPU, a lease can be late, and a default waits while any necessary check fails.
      await expect
        .poll(() => ok({}, 'apply'), { timeout: 900_000 })
        .not.toContain('left for a later run')

      await create(onlyFriends)
      await expectResponses(enforced)
    })
  },
)
