import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { createInterface } from 'node:readline'
import { type Machine, machineCommand } from './command.js'
import { debianDisk, quorateDisk, security } from './image.js'
import type { Kernel } from './kernel.js'

export interface VmScriptResult {
  exit: number
  output: string
}

/** A virtual machine with Debian, systemd and cgroup v2. */
export interface VirtualMachine {
  /** Runs a shell script as root and waits for it to exit. */
  sh(script: string): Promise<VmScriptResult>
  /** Stops the machine and removes its disks. */
  remove(): Promise<void>
}

/**
 * In a user mode kernel, each page of a process can be a memory mapping of this computer. Above the
 * limit, an API server only handles page faults.
 */
const raiseMappings = (): void => {
  const path = '/proc/sys/vm/max_map_count'
  if (Number(readFileSync(path, 'utf8')) < 1_048_576) writeFileSync(path, '1048576')
}

/**
 * A host runs in real time on one slow CPU, and preflight says so. With the profile `fast`, its
 * controller manager loses its lease at every start.
 */
export const hostTiming = 'wide-area'

/** Allows for an emulator on a busy computer. */
const bootMs = 600_000

/** Creates the disks of a machine in `dir`, and returns the command that runs it. */
const prepare = async (kernel: Kernel, machine: Machine, dir: string): Promise<string[]> => {
  const debian = debianDisk(machine.use, kernel)
  const argv = machineCommand(kernel, debian, dir, machine)
  execFileSync('cp', ['--sparse=always', '--reflink=auto', `${debian}.raw`, `${dir}/root`])
  if (machine.use === 'lab') await quorateDisk(`${dir}/quorate`, kernel.arch)
  if (kernel.kind === 'user-mode') raiseMappings()

  return argv
}

export const startMachine = async (kernel: Kernel, machine: Machine): Promise<VirtualMachine> => {
  const dir = mkdtempSync('/var/tmp/quorate-vm-')
  const argv = await prepare(kernel, machine, dir).catch((error: unknown) => {
    rmSync(dir, { recursive: true, force: true })
    throw error
  })

  // The kernel kills it if the tests are killed.
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...argv], {
    stdio: ['pipe', 'pipe', openSync(`${dir}/console.log`, 'w')],
    detached: true,
    env: { ...process.env, TMPDIR: existsSync('/dev/shm') ? '/dev/shm' : tmpdir() },
  })

  const readLine = createLineReader(child, () =>
    readFileSync(`${dir}/console.log`, 'utf8').slice(-2000),
  )

  const remove = async (): Promise<void> => {
    const exited =
      child.exitCode === null && child.signalCode === null
        ? new Promise((done) => child.once('exit', done))
        : undefined

    try {
      process.kill(-(child.pid ?? Number.NaN), 'SIGKILL')
    } catch {
      // The machine has already stopped.
    }

    await exited
    rmSync(dir, { recursive: true, force: true })
  }

  const timer = setTimeout(() => child.kill('SIGKILL'), bootMs)
  try {
    while ((await readLine()) !== 'ready');
    // The machine has opened its disks. Without their names, tests that are killed leave none
    // behind.
    for (const disk of ['root', 'quorate']) rmSync(`${dir}/${disk}`, { force: true })
  } catch (error) {
    await remove()
    throw error
  } finally {
    clearTimeout(timer)
  }

  const sh = async (script: string): Promise<VmScriptResult> => {
    child.stdin?.write(`${Buffer.from(script).toString('base64')}\n`)
    const [exit, output = ''] = (await readLine()).split(' ')
    return { exit: Number(exit), output: Buffer.from(output, 'base64').toString('utf8') }
  }

  const { output: modules } = await sh('cat /sys/kernel/security/lsm')
  if (!modules.includes(security)) {
    await remove()
    throw new Error(`the kernel does not use ${security}: ${modules}`)
  }

  return { sh, remove }
}

/** Shows what AppArmor or SELinux has denied. */
export const denials = `journalctl --output=cat | grep -E 'apparmor="DENIED"|avc: +denied' || true`

/**
 * Returns the machine's responses line by line. Rejects with the end of its console output if the
 * machine stops.
 */
const createLineReader = (
  child: ChildProcess,
  readConsole: () => string,
): (() => Promise<string>) => {
  const input = createInterface({ input: child.stdout as NodeJS.ReadableStream })[
    Symbol.asyncIterator
  ]()

  return async () => {
    const next = await input.next()
    if (next.done) throw new Error(`the virtual machine has ended; its console:\n${readConsole()}`)
    return String(next.value).trim()
  }
}
