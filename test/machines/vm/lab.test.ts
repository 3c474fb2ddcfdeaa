import { beforeAll, describe, expect, it } from 'vitest'
import { ordinaryComputer } from '../../support/vm/computer.js'
import { findKernel } from '../../support/vm/kernel.js'
import { denials } from '../../support/vm/machine.js'

const kernel = findKernel()

if (!kernel) {
  console.log(
    'skipped: no kernel for virtual machines (install QEMU on a computer with KVM, or run scripts/build-vm-kernel)',
  )
}

/**
 * What a lab must not change: the page of the user's container, the firewall, and kernel settings
 * that a kubelet or Debian would set.
 */
const computerStateScript = `busybox wget -qO- http://127.0.0.1:8080/ && nft -s list ruleset 2>/dev/null | sha256sum
sysctl kernel.panic kernel.panic_on_oops vm.overcommit_memory fs.protected_regular`

describe.skipIf(!kernel)('a lab on a computer with systemd and cgroup v2', () => {
  const { attempt, sh } = ordinaryComputer(kernel, { kvm: 1, 'user-mode': 5, emulated: 10 })
  const power = (operation: 'freeze' | 'thaw' | 'powerOff', machine: string) =>
    sh(`node test/support/vm/power.mjs single ${operation} ${machine}`)

  const isReachable = async (machine: string) =>
    (await attempt(`timeout 5 ./quorate ssh --file single ${machine} true`)).exit === 0

  /** Everything that a lab could leave behind. */
  const listLeftovers = () =>
    sh(`find /run/netns /run/systemd/nspawn/* /run/systemd/transient /srv/quorate/state/labs -mindepth 1 2>/dev/null
grep -e quorate_ -e /srv/quorate/state -e nspawn /proc/mounts; systemctl list-units --all --plain --no-legend 'quorate?s*'
find /sys/fs/cgroup -name 'quorate?s*'; pgrep -af 'nspawn|relay-main|kubelet'; true`)

  let leftoversBefore: string
  let stateBefore: string
  beforeAll(async () => {
    leftoversBefore = await listLeftovers()
    stateBefore = await sh(`sysctl -qw fs.protected_regular=1\n${computerStateScript}`)
  })

  it('starts with swap, a firewall and Docker', async () => {
    expect(
      await sh('cat /proc/1/comm; stat -f -c %T /sys/fs/cgroup; swapon --show=NAME --noheadings'),
    ).toMatch(/^systemd\ncgroup2fs\n\S+/)
    expect(await sh('./quorate up examples/single.yaml --plain')).toMatch(
      /(\d+) of \1 necessary checks pass/,
    )
  })

  it('does not affect the computer', async () => {
    expect(stateBefore).toMatch(/^hello/)
    expect(await sh(computerStateScript)).toBe(stateBefore)
  })

  it('has a machine that can be frozen and thawed', async () => {
    await power('freeze', 'w-1')
    expect(await isReachable('w-1')).toBe(false)
    await power('thaw', 'w-1')
    expect(await isReachable('w-1')).toBe(true)
  })

  it('has a machine that keeps its disk after a power loss', async () => {
    await sh('./quorate ssh --file single w-1 "echo kept > /root/kept; sync"')
    await power('powerOff', 'w-1')
    expect(await isReachable('w-1')).toBe(false)

    await sh('./quorate up examples/single.yaml --plain')
    expect(await sh('./quorate ssh --file single w-1 cat /root/kept')).toBe('kept\n')
  })

  it('is removed completely', async () => {
    await sh('./quorate down examples/single.yaml --plain')
    expect(await listLeftovers()).toBe(leftoversBefore)
    expect(await sh(denials)).toBe('')
  })
})
