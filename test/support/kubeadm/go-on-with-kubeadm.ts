import { readFileSync } from 'node:fs'
import { expect, vi } from 'vitest'
import { packageFile } from '../../../src/package.js'

type Shell = (machine: string, script: string) => Promise<string>

const page = readFileSync(packageFile('docs/how-to/go-on-with-kubeadm.md'), 'utf8')

const [onEveryNode, once, renew, upgradeFirst, upgradeOthers, token, pack, join] = [
  ...page.matchAll(/^```sh\n(.*?)\n```$/gms),
].map(([, commands]) => commands)

const waitOptions = { timeout: 240_000, interval: 2000 }
/** Machines that share a kernel fail kubeadm preflight checks that real ones pass. */
const ignorePreflightErrors = '--ignore-preflight-errors=all'

/**
 * Runs the commands of docs/how-to/go-on-with-kubeadm.md on a cluster that quorate has taken over.
 * kubeadm renews the certificates of the first control plane and upgrades it to its own version,
 * and the last one leaves and joins again.
 */
export const goOnWithKubeadm = async (
  sh: Shell,
  controlPlanes = ['cp-1', 'cp-2', 'cp-3'],
  workers = ['w-1'],
): Promise<void> => {
  const [first, last] = [controlPlanes[0], controlPlanes.at(-1)]
  const kubectl = (args: string) =>
    sh(first, `kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 20s ${args}`)

  const waitForControlPlanes = () =>
    vi.waitFor(async () => {
      await kubectl('wait nodes --all --for condition=Ready --timeout 0')
      const ready = await kubectl(
        '-n kube-system wait pods -l tier=control-plane --for condition=Ready --timeout 0',
      )

      expect(ready.trim().split('\n')).toHaveLength(4 * controlPlanes.length)
    }, waitOptions)

  for (const node of [...controlPlanes, ...workers]) await sh(node, onEveryNode)
  await sh(first, `cd /root\n${once}`)

  const readSerial = () =>
    sh(first, 'openssl x509 -noout -serial -in /etc/kubernetes/pki/apiserver.crt')

  const before = await readSerial()
  await sh(first, renew)
  expect(await readSerial()).not.toBe(before)

  expect(
    await sh(first, upgradeFirst.replace('CoreDNSMigration', '$&,SystemVerification')),
  ).toContain('SUCCESS')

  await waitForControlPlanes()
  await sh(controlPlanes[1], `${upgradeOthers} ${ignorePreflightErrors}`)
  await waitForControlPlanes()

  const address = await kubectl(`get pod -n kube-system etcd-${last} -o jsonpath={.status.hostIP}`)
  await sh(last, 'kubeadm reset --force')
  await kubectl(`delete node ${last}`)

  const archive = await sh(first, `${pack}\nbase64 /root/shared.tar.gz\nrm /root/shared.tar.gz`)
  const command = `${(await sh(first, token)).trim()} ${ignorePreflightErrors}`
  await sh(
    last,
    `echo '${archive}' | base64 -d > /root/shared.tar.gz\naddress=${address}\njoin='${command}'\n${join}\nrm /root/shared.tar.gz`,
  )
  await waitForControlPlanes()

  await vi.waitFor(
    async () =>
      expect(await kubectl(`-n kube-system logs etcd-${last}`)).toContain(
        'ready to serve client requests',
      ),
    waitOptions,
  )
}
