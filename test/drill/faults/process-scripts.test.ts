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
const program = `sleep-${process.pid}`
let dir = ''
let running: ChildProcess[] = []

/** Starts a process of the program. Returns when the program itself is running. */
const start = async (): Promise<number> => {
  const child = spawn(join(dir, 'bin', program), ['60'])
  running.push(child)
  await new Promise((resolve) => child.once('spawn', resolve))
  return child.pid ?? 0
}

const unitHasGroup = (group: string): void =>
  writeFileSync(join(dir, 'bin', 'systemctl'), `#!/bin/sh\n[ "$1" != show ] || echo "${group}"\n`, {
    mode: 0o755,
  })

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-process-'))
  mkdirSync(join(dir, 'bin'))
  copyFileSync('/bin/sleep', join(dir, 'bin', program))

  // The unit is always active, because this test restarts the program.
  unitHasGroup("$(sed -n '$s/^[^:]*:[^:]*://p' /proc/self/cgroup)")
  for (const name of ['functions.sh', 'program.sh']) {
    writeFileSync(join(dir, name), guestFile(`faults/${name}`))
  }
})

afterEach(() => {
  for (const child of running) child.kill('SIGKILL')
  running = []
  rmSync(dir, { recursive: true, force: true })
})

const layOut = (script: string, more = {}): ((action: string) => Promise<string>) => {
  writeFileSync(
    join(dir, 'fault.sh'),
    guestScript(`faults/${script}.sh`, { program, unit: 'x.service', namespace: '', ...more }),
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

/** A signal takes effect only when its process gets a CPU. A drill also asks again. */
const soon = (query: () => Promise<string>) => expect.poll(query, { timeout: 10_000 })

it('freezes a program, proves that, and continues it', async () => {
  const pid = await start()
  const run = layOut('freeze-process')
  expect(await run('effect')).toBe('1 not started')
  expect(await run('inject')).toBe('0')

  await soon(() => run('effect')).toBe(`0 ${program} ${pid} in state T`)
  expect(await run('undone')).toBe(`1 ${program} ${pid} is stopped`)
  expect(await run('undo')).toBe('0')

  await soon(() => run('undone')).toBe(`0 ${program} ${pid} runs, state S`)
})

it('kills a program and waits for a new process', async () => {
  const pid = await start()
  const run = layOut('kill-process', { signal: 'KILL' })
  expect(await run('undone')).toBe(`0 ${program} runs as ${pid}`)
  expect(await run('inject')).toBe('0')

  await soon(() => run('effect')).toBe(`0 ${program} ${pid} ended; none runs`)
  expect(await run('undone')).toBe(`1 no new process of ${program} runs`)

  const next = await start()
  expect(await run('undone')).toBe(`0 ${program} runs as ${next}`)
  expect(await run('effect')).toBe(`0 ${program} ${pid} ended; ${next} runs now`)
})

it('ignores a process that ends by itself before it is killed', async () => {
  await start()
  const last = await start()
  const run = layOut('kill-process', { signal: 'KILL' })
  const injected = run('inject')

  await expect.poll(() => existsSync(join(dir, 'processes')), { interval: 5 }).toBe(true)

  process.kill(last, 'SIGKILL')
  expect(await injected).toBe('0')
})

it('reports that there is no process', async () => {
  expect(await layOut('kill-process', { signal: 'KILL' })('inject')).toBe(
    `1 no process of ${program} runs here`,
  )
})

it('never cuts the way to the operator: through a router, or with IPv6', async () => {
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
  const run = layOut('drop-packets', {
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
  const incoming = layOut('drop-packets', {
    address: '10.0.0.21',
    ssh_port: 22,
    table: 't',
    incoming: 'all',
    outgoing: '',
    loopback: '',
    lookup: '',
  })

  expect(await incoming('inject')).toBe('0')
  expect(readFileSync(join(dir, 'rules'), 'utf8')).not.toContain('egress')
})

it.each(['/system.slice/x.service', ''])(
  'spares the same program outside its unit, whose control group is "%s"',
  async (group) => {
    const pid = await start()
    unitHasGroup(group)
    expect(await layOut('kill-process', { signal: 'KILL' })('inject')).toBe(
      `1 no process of ${program} runs here`,
    )
    expect(existsSync(`/proc/${pid}/exe`)).toBe(true)
  },
)
