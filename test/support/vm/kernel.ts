import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { getLocalArch } from '../../../src/base/architecture.js'
import { packageFile } from '../../../src/package.js'

/**
 * What runs a virtual machine: a user mode kernel, or QEMU with the kernel of Debian, with hardware
 * support or as an emulator.
 */
export type Kernel = { arch: string } & (
  | { kind: 'user-mode'; path: string }
  | { kind: 'kvm' | 'emulated' }
)

/**
 * Some virtual machines have a /dev/kvm without the support of the CPU. It runs only kernels that
 * were built for it.
 */
const hasKvm = (): boolean =>
  existsSync('/dev/kvm') &&
  (getLocalArch() !== 'amd64' ||
    /^flags.* (vmx|svm)\b/m.test(readFileSync('/proc/cpuinfo', 'utf8')))

const hasQemu = (): boolean =>
  existsSync(`/usr/bin/qemu-system-${getLocalArch() === 'amd64' ? 'x86_64' : 'aarch64'}`)

/**
 * $QUORATE_VM_EMULATE, $QUORATE_VM_KERNEL, QEMU with KVM, or the result of scripts/build-vm-kernel.
 * Undefined if none is available.
 */
export const findKernel = (): Kernel | undefined => {
  const { QUORATE_VM_EMULATE: emulatedArch, QUORATE_VM_KERNEL: kernelPath } = process.env
  if (emulatedArch) return { kind: 'emulated', arch: emulatedArch }

  const arch = getLocalArch()
  if (!kernelPath && hasKvm() && hasQemu()) return { kind: 'kvm', arch }

  const path = resolve(packageFile('.'), kernelPath || '.quorate/vm/linux')
  return kernelPath || existsSync(path) ? { kind: 'user-mode', arch, path } : undefined
}

/** Builds a user mode kernel if there is no other. */
export const ensureKernel = (): Kernel | undefined => {
  if (!findKernel()) {
    execFileSync(packageFile('scripts/build-vm-kernel'), {
      stdio: ['ignore', 'inherit', 'inherit'],
      timeout: 3_600_000,
    })
  }

  return findKernel()
}
