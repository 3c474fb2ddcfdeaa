import { beforeAll, describe, expect, it } from 'vitest'
import { findKernel } from '../../support/vm/kernel.js'
import { kubectl, singleHost } from '../../support/vm/single-host.js'

const kernel = findKernel()
const table = 'inet kube-network-policies'

const policy = {
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name: 'only-friends' },
  spec: {
    podSelector: { matchLabels: { run: 'server' } },
    ingress: [{ from: [{ podSelector: { matchLabels: { run: 'friend' } } }] }],
  },
}

describe.skipIf(!kernel || kernel.kind === 'emulated')(
  'addons.networkPolicies on a hardened host',
  () => {
    const { sh, ...host } = singleHost(kernel, 'network-policies')
    let server: string
    const run = (networkPolicies: boolean, command: string, ...args: string[]) =>
      host.run({ security: { profile: 'hardened' }, addons: { networkPolicies } }, command, ...args)

    /** The server's response to a pod. curl exits with 28 on a timeout. */
    const requestFromPod = (pod: string): Promise<string> =>
      sh(`nsenter --net -t $(pgrep -f '^/agnhost netexec --http-port=${{ friend: 8081, stranger: 8082 }[pod]}') \
curl -s -m 5 http://${server}:8080/hostname || echo "status $?"`)

    const getResponses = async () => [
      await requestFromPod('friend'),
      await requestFromPod('stranger'),
    ]
    const enforced = ['server', 'status 28']
    const pollOptions = { timeout: 240_000, interval: 1000 }

    beforeAll(async () => {
      expect((await run(false, 'apply')).exit).toBe(0)

      server = await sh(`set -e
image=$(ctr -n k8s.io images ls -q | grep -m1 'agnhost:')
port=8080
for pod in server friend stranger; do
  ${kubectl} run $pod --image="$image" -- netexec --http-port=$port --udp-port=-1 >/dev/null 2>&1
  port=$((port + 1))
done
echo '${JSON.stringify(policy)}' | ${kubectl} apply -f - >/dev/null
${kubectl} wait --for=condition=Ready --timeout=240s pod --all >/dev/null
${kubectl} get pod server -o 'jsonpath={.status.podIP}'`)
    }, 900_000)

    it('is refused while a policy exists that has had no effect', async () => {
      const { exit, output } = await run(true, 'apply')
      expect(output).toMatch(/Q4546[\s\S]*NetworkPolicy default\/only-friends/)
      expect(exit).not.toBe(0)
      await expect.poll(getResponses, pollOptions).toEqual(['server', 'server'])
    }, 900_000)

    it('drops the connection that the policy denies, and no other', async () => {
      const { exit, output } = await run(true, 'apply', '--accept-loss')
      expect([exit, output]).toEqual([
        0,
        expect.stringMatching(/(\d+) of \1 necessary checks pass/),
      ])
      expect(await getResponses()).toEqual(enforced)
    }, 900_000)

    it('enforces the policy again after a firewall has removed its rules', async () => {
      await sh(`nft delete table ${table}`)
      await expect.poll(getResponses, pollOptions).toEqual(enforced)
    }, 900_000)

    it('leaves no rule behind when it is switched off', async () => {
      expect((await run(false, 'apply')).exit).toBe(0)
      expect(await getResponses()).toEqual(['server', 'server'])
      expect(await sh('nft list tables')).not.toContain(table)
    }, 900_000)
  },
)
