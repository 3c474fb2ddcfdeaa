import { type ChildProcess, spawn } from 'node:child_process'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { guestScript } from '../../../src/machine/guest-script.js'
import { runProcess } from '../../../src/machine/process.js'
import { guestFile } from '../../../src/package.js'

/** A name that no other process on this computer has. */
const processName = `sleep-${process.pid}`
let dir = ''
let children: ChildProcess[] = []

/** Starts the target process, and returns its PID once the binary is running. */
const start = async (): Promise<number> => {
  const child = spawn(join(dir, 'bin', processName), ['60'])
  children.push(child)
  await new Promise((resolve) => child.once('spawn', resolve))
  return child.pid ?? 0
}

const stubUnitCgroup = (group: string): void =>
  writeFileSync(join(dir, 'bin', 'systemctl'), `#!/bin/sh\n[ "$1" != show ] || echo "${group}"\n`, {
    mode: 0o755,
  })

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-process-'))
  mkdirSync(join(dir, 'bin'))
  copyFileSync('/bin/sleep', join(dir, 'bin', processName))

  // The unit is always active, because this test restarts the process.
  stubUnitCgroup("$(sed -n '$s/^[^:]*:[^:]*://p' /proc/self/cgroup)")
  for (const name of ['functions.sh', 'program.sh']) {
    writeFileSync(join(dir, name), guestFile(`faults/${name}`))
  }
})

afterEach(() => {
  for (const child of children) child.kill('SIGKILL')
  children = []
  rmSync(dir, { recursive: true, force: true })
})

const installFault = (script: string, parameters = {}): ((action: string) => Promise<string>) => {
  writeFileSync(
    join(dir, 'fault.sh'),
    guestScript(`faults/${script}.sh`, {
      program: processName,
      unit: 'x.service',
      namespace: '',
      ...parameters,
    }),
  )

  return async (action) => {
    const argv = [
      'env',
      '-C',
      dir,
      `PATH=${dir}/bin:${process.env.PATH}`,
      'sh',
      'fault.sh',
      action,
    ] as const

    const { exit, stdout, stderr } = await runProcess([...argv], {
      allowFailure: true,
      timeoutMs: 10_000,
    })

    return `${exit} ${stdout}${stderr}`.trim()
  }
}

/** A signal takes effect only when its process gets a CPU. A drill also polls. */
const expectEventually = (query: () => Promise<string>) => expect.poll(query, { timeout: 10_000 })

it('freezes a process, verifies that, and resumes it', async () => {
  const pid = await start()
  const run = installFault('freeze-process')

  expect(await run('effect')).toBe('1 not started')
  expect(await run('inject')).toBe('0')

  await expectEventually(() => run('effect')).toBe(`0 ${processName} ${pid} in state T`)
  expect(await run('undone')).toBe(`1 ${processName} ${pid} is stopped`)
  expect(await run('undo')).toBe('0')

  await expectEventually(() => run('undone')).toBe(`0 ${processName} ${pid} runs, state S`)
})

it('kills a process and waits for a new one', async () => {
  const pid = await start()
  const run = installFault('kill-process', { signal: 'KILL' })

  expect(await run('undone')).toBe(`0 ${processName} runs as ${pid}`)
  expect(await run('inject')).toBe('0')

  await expectEventually(() => run('effect')).toBe(`0 ${processName} ${pid} ended; none runs`)
  expect(await run('undone')).toBe(`1 no new process of ${processName} runs`)

  const nextPid = await start()
  expect(await run('undone')).toBe(`0 ${processName} runs as ${nextPid}`)
  expect(await run('effect')).toBe(`0 ${processName} ${pid} ended; ${nextPid} runs now`)
})

it('ignores a process that exits on its own before it is killed', async () => {
  await start()
  const lastPid = await start()
  const run = installFault('kill-process', { signal: 'KILL' })
  const injection = run('inject')

  await expect.poll(() => existsSync(join(dir, 'processes')), { interval: 5 }).toBe(true)

  process.kill(lastPid, 'SIGKILL')
  expect(await injection).toBe('0')
})

it('reports that there is no process', async () => {
  expect(await installFault('kill-process', { signal: 'KILL' })('inject')).toBe(
    `1 no process of ${processName} runs here`,
  )
})

it('never cuts the route to the operator: through a router, or with IPv6', async () => {
  const stub = (name: string, text: string): void =>
    writeFileSync(join(dir, 'bin', name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })

  const peers = [
    '10.0.0.9:5000',
    '192.168.7.4:5001',
    '[::ffff:192.168.7.5]:5002',
    '[2001:db8::2]:5003',
  ]

  stub('ss', peers.map((peer) => `echo '0 0 10.0.0.21:22 ${peer}'`).join('\n'))
  stub(
    'ip',
    `case "$*" in
*'addr show') echo '2: eth0    inet 10.0.0.21/24 scope global eth0' ;;
*' 10.0.0.9') echo '10.0.0.9 dev eth0 src 10.0.0.21 uid 0' ;;
*) echo '192.168.7.4 via 10.0.0.1 dev eth0 src 10.0.0.21 uid 0' ;;
esac`,
  )

  stub('nft', `cat > ${dir}/rules`)
  const run = installFault('drop-packets', {
    address: '10.0.0.21',
    ssh_port: 22,
    table: 't',
    incoming: 'all',
    outgoing: 'all',
    loopback: '',
    lookup: '',
  })

  expect(await run('inject')).toBe('0')

  const rules = readFileSync(join(dir, 'rules'), 'utf8')
  expect(rules).toContain('arp saddr ip { 10.0.0.1,10.0.0.9 } accept\n')
  expect(rules).toContain('arp daddr ip { 10.0.0.1,10.0.0.9 } accept\n')
  expect(rules.match(/icmpv6 type .* accept/g)).toHaveLength(2)

  // Linux before 5.16 rejects all rules if one chain is for outgoing packets.
  const runIncomingOnly = installFault('drop-packets', {
    address: '10.0.0.21',
    ssh_port: 22,
    table: 't',
    incoming: 'all',
    outgoing: '',
    loopback: '',
    lookup: '',
  })

  expect(await runIncomingOnly('inject')).toBe('0')
  expect(readFileSync(join(dir, 'rules'), 'utf8')).not.toContain('egress')
})

it.each(['/system.slice/x.service', ''])(
  'spares a process of the same name outside its unit, whose control group is "%s"',
  async (group) => {
    const pid = await start()
    stubUnitCgroup(group)

    expect(await installFault('kill-process', { signal: 'KILL' })('inject')).toBe(
      `1 no process of ${processName} runs here`,
    )
    expect(existsSync(`/proc/${pid}/exe`)).toBe(true)
  },
)
