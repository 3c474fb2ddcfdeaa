import { expect, it, onTestFinished } from 'vitest'
import { kubeletSliceFile, renderKubeletDropIn } from '../../../src/render/systemd.js'
import { findKernel } from '../../support/vm/kernel.js'
import { startMachine } from '../../support/vm/machine.js'
import { createVmNetwork, removeNetwork } from '../../support/vm/network.js'

const kernel = findKernel()

/**
 * The kubelet would use `noswap` with the kernel of this machine. So a script takes its place, and
 * writes the Secret that /run/name names as the kubelet does before Linux 6.4: once, to a tmpfs.
 */
const setUp = `set -e
fallocate -l 128M /swap; chmod 600 /swap; mkswap /swap; swapon /swap
mkdir /secrets /etc/systemd/system/kubelet.service.d; mount -t tmpfs tmpfs /secrets
cat >/usr/local/bin/writer <<'END'
#!/bin/sh
name=$(cat /run/name)
[ -e /secrets/$name ] || yes "$(echo $name | md5sum)" | head -c 1M >/secrets/$name
touch /run/written; exec sleep infinity
END
chmod 755 /usr/local/bin/writer
printf '[Unit]\\nStartLimitIntervalSec=0\\n[Service]\\nKillMode=process\\n' >/etc/systemd/system/kubelet.service`

it.skipIf(!kernel)(
  'Secrets stay out of swap, also after the kubelet has restarted',
  async () => {
    if (!kernel) return

    createVmNetwork('10.99.0.254/24', 1, kernel)
    onTestFinished(removeNetwork)

    const machine = await startMachine(kernel, { use: 'worker', card: 1 })
    onTestFinished(() => machine.remove())

    const sh = async (script: string): Promise<string> => {
      const { exit, output } = await machine.sh(script)
      expect(exit, `${script}\n${output}`).toBe(0)
      return output
    }

    const reachesSwap = async (name: string, hasSlice: boolean): Promise<boolean> => {
      const dropIn = renderKubeletDropIn('/usr/local/bin/writer', hasSlice)
      for (const { path, content } of [dropIn, ...(hasSlice ? [kubeletSliceFile] : [])]) {
        await sh(`cat >${path} <<'END'\n${content}END`)
      }

      const copies = await sh(`echo ${name} >/run/name; systemctl daemon-reload
for _ in 1 2; do
  rm -f /run/written; systemctl restart kubelet || exit 1
  until [ -e /run/written ]; do sleep 0.2; done
done
for _ in 1 2 3; do echo 1G 2>/dev/null >/sys/fs/cgroup/system.slice/memory.reclaim; done; sleep 2
dd if=/swap iflag=direct bs=1M status=none | grep -acF "$(echo ${name} | md5sum)"; true`)

      expect(copies).toMatch(/^\d+\n$/)
      return Number(copies) > 0
    }

    await sh(setUp)
    expect(await reachesSwap('before', false)).toBe(true)
    expect(await reachesSwap('after', true)).toBe(false)
  },
  900_000,
)
