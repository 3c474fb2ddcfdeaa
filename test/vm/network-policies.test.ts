import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { runProcess } from '../../src/machine/process.js'
import { quorate } from '../lab/quorate.js'
import { findKernel } from './kernel.js'
import { hostTiming, startMachine, type VirtualMachine } from './machine.js'
import { inNetwork, makeNetwork, removeNetwork } from './network.js'

const kernel = findKernel()
const address = '10.99.0.21'
const kubectl = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
const table = 'inet kube-network-policies'

const policy = {
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name: 'only-friends' },
  spec: { podSelector: { matchLabels: { run: 'server' } }, ingress: [{ from: [{ podSelector: { matchLabels: { run: 'friend' } } }] }] },
}

describe.skipIf(!kernel || kernel.kind === 'emulated')('addons.networkPolicies on a hardened host', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-vm-policies-'))
  const file = join(cwd, 'cluster.yaml')
  const state = join(cwd, 'state')
  let machine: VirtualMachine
  let server: string
  const run = async (networkPolicies: boolean, verb: string, ...args: string[]) => {
    const spec = {
      endpoint: { address: '10.99.0.10' },
      ssh: { user: 'root', identityFile: 'key', knownHostsFile: 'known_hosts' },
      timing: hostTiming,
      security: { profile: 'hardened' },
      addons: { networkPolicies },
      machines: [{ name: 'cp-1', address, roles: ['control-plane', 'etcd', 'balancer', 'worker'] }],
    }
    writeFileSync(file, stringify({ apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name: 'single' }, spec }))
    const words = [verb, file, '--plain', '--source', 'modules', ...args]
    const { exit, out, err } = await quorate(words, { state, cwd, prefix: inNetwork }).ended
    console.log(`$ quorate ${verb} ${args.join(' ')}\n${out}${err}`)
    return { exit, said: out + err }
  }
  const sh = async (script: string): Promise<string> => {
    const { exit, output } = await machine.sh(script)
    expect(exit, `${script}\n${output}`).toBe(0)
    return output.trim()
  }
  /** What the server answers to a pod. Status 28 of curl is a timeout. */
  const answerTo = (pod: string): Promise<string> =>
    sh(`nsenter --net -t $(pgrep -f '^/agnhost netexec --http-port=${{ friend: 8081, stranger: 8082 }[pod]}') \
curl -s -m 5 http://${server}:8080/hostname || echo "status $?"`)
  const answers = async () => [await answerTo('friend'), await answerTo('stranger')]
  const enforced = ['server', 'status 28']
  const soon = { timeout: 240_000, interval: 1000 }

  // The network of the machine has no way to a Go proxy, so the add-on is compiled outside of it.
  beforeAll(async () => {
    const build = ['bundle', 'build', '--with', 'network-policies', '--source', 'modules', '--plain']
    const { exit, out, err } = await quorate(build, { state, cwd, limitMs: 1_800_000 }).ended
    expect(exit, out + err).toBe(0)
  }, 1_800_000)
  beforeAll(async () => {
    if (!kernel) return
    makeNetwork('10.99.0.254/24', 1, kernel)
    await runProcess(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(cwd, 'key')])
    machine = await startMachine(kernel, { use: 'host', card: 1 })
    const hostKey = await sh(`set -e
hostnamectl set-hostname cp-1; echo '127.0.1.1 cp-1' >>/etc/hosts
card=$(basename "$(dirname "$(grep -l '^52:54' /sys/class/net/*/address)")")
systemctl disable --now systemd-resolved haproxy keepalived nginx docker.socket docker containerd 2>/dev/null
rm /etc/resolv.conf; echo 'nameserver 10.99.0.254' >/etc/resolv.conf
ip link set "$card" up; ip addr add ${address}/24 dev "$card"; ip route add default via 10.99.0.254
install -d -m 700 /root/.ssh; echo '${readFileSync(join(cwd, 'key.pub'), 'utf8').trim()}' >/root/.ssh/authorized_keys
cat /etc/ssh/ssh_host_ed25519_key.pub`)
    writeFileSync(join(cwd, 'known_hosts'), `${address} ${hostKey}\n`)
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
  afterAll(async () => {
    await machine?.remove()
    removeNetwork()
    rmSync(cwd, { recursive: true, force: true })
  })

  it('is refused while a policy exists that has had no effect', async () => {
    const { exit, said } = await run(true, 'apply')
    expect(said).toMatch(/Q4546[\s\S]*NetworkPolicy default\/only-friends/)
    expect(exit).not.toBe(0)
    await expect.poll(answers, soon).toEqual(['server', 'server'])
  }, 900_000)

  it('drops the connection that the policy denies, and no other', async () => {
    const { exit, said } = await run(true, 'apply', '--accept-loss')
    expect([exit, said]).toEqual([0, expect.stringMatching(/(\d+) of \1 necessary checks pass/)])
    expect(await answers()).toEqual(enforced)
  }, 900_000)

  it('enforces the policy again after a firewall has removed its rules', async () => {
    await sh(`nft delete table ${table}`)
    await expect.poll(answers, soon).toEqual(enforced)
  }, 900_000)

  it('leaves no rule behind when it is switched off', async () => {
    expect((await run(false, 'apply')).exit).toBe(0)
    expect(await answers()).toEqual(['server', 'server'])
    expect(await sh('nft list tables')).not.toContain(table)
  }, 900_000)
})
