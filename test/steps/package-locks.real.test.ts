import { describe, expect, it, vi } from 'vitest'
import { retryAfterPackageLock } from '../../src/machine/package-lock.js'
import { packageScript } from '../../src/machine/package-script.js'
import { commandError } from '../../src/machine/process.js'
import { guestFile } from '../../src/package.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const files = {
  '/holder.pl': guestFile('packages/lock-holder.pl'),
  '/install': packageScript('install/packages.sh', { wanted: 'absent - absent', archive: '' }),
  // What happens if the lock is taken just after the check.
  '/unchecked': `${packageScript('packages/dnf.sh')}\npackages_install absent`,
  // Works once for each line that it gets.
  '/hang': '#!/bin/sh\nexec 7<> /input\n: > /held\nwhile read -r line <&7; do : > "/$line"; done\n',
  '/slow/DEBIAN/control':
    'Package: slow\nVersion: 1\nArchitecture: all\nMaintainer: -\nDescription: -\n',
  '/slow/DEBIAN/postinst': '#!/bin/sh\n[ -e /held ] || /hang\n',
  '/etc/dnf/vars/releasever': '9\n',
  '/etc/yum.repos.d/test.repo': '[test]\nname=test\nbaseurl=file:///repo\ngpgcheck=0\n',
  '/dnf-lock.py': `import dnf.lock, os
with dnf.lock.build_metadata_lock('/var/cache/dnf', False): os.system('/hang')`,
}

const renderScenario = (holder: string): string => `
rm -rf /etc/apt/sources.list* /etc/apt/apt.conf.d/* /var/lib/apt/lists/*_* /var/lib/quorate
: > /var/lib/dpkg/status; mkdir -p /var/lib/quorate/before; mkfifo /input
dpkg-deb --build /slow /slow.deb > /dev/null
await() { until [ -e "$1" ]; do sleep 0.1; done; }
exec 2>&1
${holder} > /dev/null 2>&1 &
await /held
sh /install; echo ==
sh /unchecked; echo ==
until [ "$(perl /holder.pl)" = "$(sleep 1; perl /holder.pl)" ]; do :; done
perl /holder.pl; echo ==
echo worked > /input; await /worked
perl /holder.pl; echo ==
kill -9 $(perl /holder.pl | sed -n 2p); wait
until [ -z "$(perl /holder.pl)" ]; do sleep 0.1; done
dpkg --configure -a && echo repaired`

const expectRetry = async (stderr: string): Promise<void> => {
  const result = { exit: 1, stdout: '', stderr, ms: 0 }
  const work = vi.fn().mockRejectedValueOnce(commandError('install', result))
  const clock = { nowMs: () => 0, sleep: async () => {} }

  await retryAfterPackageLock({ name: 'w1', sh: async () => result }, work, { clock })
  expect(work).toHaveBeenCalledTimes(2)
}

describe.skipIf(!mayUnshare())('the holder of a lock is found, watched and stopped', () => {
  it.each([
    ['apt-get install -y /slow.deb', 'apt-get'],
    ['dpkg --install /slow.deb', 'dpkg'],
    ['apt-get update -o APT::Update::Pre-Invoke::=/hang', 'apt-get'],
    ['rm /usr/bin/apt-get; python3 /dnf-lock.py', 'python3'],
  ])('%s', { timeout: 120_000 }, async (holder, name) => {
    const argv = ['env', '-i', 'PATH=/usr/sbin:/usr/bin', 'sh', '-c', renderScenario(holder)]
    const { output } = await runInSandbox('/', files, argv, { timeoutMs: 100_000 })
    const [checked = '', unchecked = '', idle, active, end] = output.split('==\n')

    expect(checked, output).toBe('Could not get lock of the package manager\n')
    await expectRetry(checked)
    await expectRetry(unchecked)

    expect(idle).toMatch(new RegExp(`^${name}\n\\d+( \\d+)+\n\\d+\n$`))
    expect(active).not.toBe(idle)
    expect(end).toContain('repaired')
  })
})
