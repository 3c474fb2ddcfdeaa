import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { getHostKeyPath } from '../../src/lab/keys.js'
import { authorizedKeysPath, hostKeyPath } from '../../src/lab/machine-root.js'
import { recordProcess } from '../../src/lab/owned-process.js'
import { labPaths } from '../../src/lab/paths.js'
import { adviseLabRepair } from '../../src/lab/ssh-repairs.js'
import { problemCodes } from '../../src/model/problem-codes.js'

const stateRoot = mkdtempSync(join(tmpdir(), 'quorate lab '))
const paths = labPaths(stateRoot, 'demo')
const { root } = paths.machine('w-1')

afterAll(() => rmSync(stateRoot, { recursive: true }))

const write = (path, text) => {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

const advise = (name) => adviseLabRepair(paths, problemCodes[name], 'w-1')
const follow = (hint) => execFileSync('sh', ['-c', hint.slice(hint.indexOf(': ') + 2)])

it('restores a changed host key, and advises up only if the machine has its own', async () => {
  write(getHostKeyPath(paths, 'w-1'), 'original')
  write(join(root, hostKeyPath), 'changed')

  follow(await advise('host-key-changed'))
  expect(readFileSync(join(root, hostKeyPath), 'utf8')).toBe('original')
  expect(await advise('host-key-changed')).toContain('quorate up')
})

it('restores the login', async () => {
  write(`${paths.identity}.pub`, 'public')

  follow(await advise('ssh-login-refused'))
  expect(readFileSync(join(root, authorizedKeysPath), 'utf8')).toBe('public')
})

it('starts sshd in the child of the recorded process', async () => {
  const { dir, pid: pidFile } = paths.machine('w-2')
  mkdirSync(dir, { recursive: true })
  const parent = spawn('sh', ['-c', 'exec 3<&0; cat <&3 & echo $!; wait'])
  onTestFinished(() => void parent.stdin.end())

  const [childPid] = await once(parent.stdout, 'data')
  await recordProcess(pidFile, parent.pid)

  const hint = await adviseLabRepair(paths, problemCodes['ssh-port-closed'], 'w-2')
  expect(hint).toContain(`nsenter -t ${Number(childPid)} `)
})

it('leaves the usual hint to a machine that is off', async () => {
  expect(await advise('ssh-port-closed')).toBeUndefined()
  expect(await advise('ssh-connection-failed')).toBeUndefined()
})
