import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runProcess } from '../../../src/machine/process.js'
import type { SshTarget } from '../../../src/machine/ssh-target.js'
import { killChildProcess } from '../../support/kill-child.js'
import { mayMount } from './may-mount.js'

const sshdBinary = '/usr/sbin/sshd'

/** The reason why sshd cannot run here; undefined if it can. */
export const noSshd = (): string | undefined => {
  if (!existsSync(sshdBinary)) {
    return 'there is no /usr/sbin/sshd here (Debian package openssh-server)'
  }
  if (!mayMount()) {
    return 'it needs root that may mount: files belong to root, and a full disk is a small mount'
  }
  return undefined
}

export interface Sshd {
  target: SshTarget
  dir: string
  /** Adds another host key for the same address to known_hosts, as after a reinstallation. */
  withWrongHostKey(): SshTarget
  withUnknownHostKey(): SshTarget
  /** Its log so far. */
  log(): string
  /** Kills sshd and all its sessions. */
  cut(): void
  stop(): Promise<void>
}

const freePort = (): Promise<number> =>
  new Promise((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const { port } = server.address() as { port: number }
      server.close(() => resolve(port))
    })
  })

const isListening = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => resolve(true))
    socket.once('error', () => resolve(false))
    socket.once('close', () => resolve(false))
    setTimeout(() => socket.destroy(), 100)
  })

/**
 * Starts a real sshd on a free port of 127.0.0.1 with its own keys and further lines of
 * sshd_config(5). The caller stops it.
 */
export const startSshd = async (settings = ''): Promise<Sshd> => {
  const dir = mkdtempSync(join(tmpdir(), 'q-sshd-'))
  const tempPath = (name: string): string => join(dir, name)
  for (const key of ['id', 'host', 'other']) {
    await runProcess(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', tempPath(key)])
  }

  const port = await freePort()

  const readPublicKey = (key: string): string =>
    readFileSync(tempPath(`${key}.pub`), 'utf8')
      .split(' ')
      .slice(0, 2)
      .join(' ')

  writeFileSync(tempPath('authorized'), readFileSync(tempPath('id.pub')), { mode: 0o600 })
  writeFileSync(tempPath('known'), `[127.0.0.1]:${port} ${readPublicKey('host')}\n`)
  writeFileSync(tempPath('known-wrong'), `[127.0.0.1]:${port} ${readPublicKey('other')}\n`)
  writeFileSync(tempPath('known-none'), '')

  writeFileSync(
    tempPath('config'),
    `ListenAddress 127.0.0.1\nPort ${port}\nHostKey ${tempPath('host')}\nAuthorizedKeysFile ${tempPath('authorized')}\nPidFile none\nStrictModes no\nUsePAM no
PasswordAuthentication no\nPermitRootLogin prohibit-password\nSetEnv HOME=${dir}\n${settings}\n`,
  )

  // sshd needs this directory to drop its privileges. Usually Debian's unit creates it.
  mkdirSync('/run/sshd', { recursive: true })
  const child: ChildProcess = spawn(sshdBinary, ['-D', '-e', '-f', tempPath('config')], {
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
  })
  let output = ''

  child.stderr?.on('data', (chunk: Buffer) => {
    output += chunk.toString('utf8')
  })
  for (let i = 0; !(await isListening(port)); i++) {
    if (i > 2000) throw new Error(`sshd does not listen: ${output}`)
    await sleep(30)
  }

  const target: SshTarget = {
    name: 'real',
    address: '127.0.0.1',
    user: userInfo().username,
    port,
    identityFile: tempPath('id'),
    knownHostsFile: tempPath('known'),
    controlDir: tempPath('c'),
  }

  const cut = (): void => {
    for (const pid of listSshdPids(child.pid)) kill(pid)
  }

  const onExit = (): void => {
    cut()
    rmSync(dir, { recursive: true, force: true })
  }

  process.once('exit', onExit)
  return {
    target,
    dir,
    withWrongHostKey: () => ({ ...target, knownHostsFile: tempPath('known-wrong') }),
    withUnknownHostKey: () => ({ ...target, knownHostsFile: tempPath('known-none') }),
    log: () => output,
    cut,
    stop: async () => {
      process.off('exit', onExit)
      cut()
      await killChildProcess(child)
      rmSync(dir, { recursive: true, force: true })
    },
  }
}

const kill = (pid: number): void => {
  try {
    process.kill(pid, 'SIGKILL')
  } catch {
    // The process has already exited.
  }
}

/**
 * sshd and its child processes that are sshd, too. The test must not kill the commands that they
 * run.
 */
const listSshdPids = (listener: number | undefined): number[] => {
  if (listener === undefined) return []

  const pids = [listener]
  for (const pid of pids) {
    try {
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
        .split(' ')
        .filter(Boolean)
        .map(Number)

      pids.push(
        ...children.filter(
          (child) => readFileSync(`/proc/${child}/comm`, 'utf8').trim() === 'sshd',
        ),
      )
    } catch {
      // The process has just exited.
    }
  }

  return pids
}
