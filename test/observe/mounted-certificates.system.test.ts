import { expect, it } from 'vitest'
import type { Machine } from '../../src/machine/machine.js'
import { readMountedCertificates } from '../../src/observe/certificate-files.js'
import { TestCa } from '../client/support/certificates.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const renderKubeconfig = (pem: string): string =>
  `users:\n- user:\n    client-certificate-data: ${btoa(pem)}\n    client-key-data: c2VjcmV0\n`

/** `start` runs a container of two processes that mounts admin.conf. `renew` replaces the file. */
const functions = `mount --bind /etc/kubernetes /etc/kubernetes; touch /conf; mkfifo /started
start() {
  unshare --mount --propagation unchanged sh -c 'mount --bind /etc/kubernetes/admin.conf /conf
    sleep 60 & echo > /started; wait' > /dev/null 2>&1 &
  read -r _ < /started
}
renew() { cp /new.conf /etc/kubernetes/new && mv /etc/kubernetes/new /etc/kubernetes/admin.conf; }`

it.runIf(mayUnshare())('finds the admin.conf that a container has mounted', async () => {
  const ca = await TestCa.make()
  const [oldPem, newPem] = [(await ca.identity('old')).cert, (await ca.identity('new')).cert]
  const outputs: string[] = []

  const readAfter = (steps: string) => {
    const sh = async (script: string) => {
      const files = {
        '/etc/kubernetes/admin.conf': renderKubeconfig(oldPem),
        '/new.conf': renderKubeconfig(newPem),
      }
      const argv = ['/bin/sh', '-c', `${functions}\n${steps}\n${script}`]
      const { output } = await runInSandbox('/', files, argv)
      outputs.push(output)
      return { stdout: output }
    }

    return readMountedCertificates({ sh } as unknown as Machine)
  }

  const path = expect.stringMatching(/^the admin\.conf of the process \d+ \(\w+\)$/)
  const mounted = (pem: string) => [{ path, pem: expect.stringContaining(pem.trim()) }]

  expect(await readAfter('renew')).toEqual([])
  expect(await readAfter('start; renew')).toEqual(mounted(oldPem))
  expect(await readAfter('renew; start')).toEqual(mounted(newPem))
  expect(outputs.join()).not.toContain('c2VjcmV0')
})
