import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { loadBridgeFilter } from '../../src/lab/host-modules.js'

const dir = mkdtempSync(join(tmpdir(), 'q-modules-'))

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true, force: true })
})

it('does not send packets between virtual machines of this computer through its firewall', async () => {
  const settings = join(dir, 'bridge')
  const names = ['iptables', 'ip6tables', 'arptables'].map(
    (protocol) => `${settings}/bridge-nf-call-${protocol}`,
  )
  const load = `#!/bin/sh\nmkdir ${settings}\nfor name in ${names.join(' ')}; do echo 1 > $name; done\n`

  writeFileSync(join(dir, 'modprobe'), load, { mode: 0o755 })
  vi.stubEnv('PATH', `${dir}:${process.env.PATH}`)
  await loadBridgeFilter(undefined, settings)
  expect(names.map((name) => readFileSync(name, 'utf8'))).toEqual(['0', '0', '0'])

  writeFileSync(names[0] ?? '', '1')
  await loadBridgeFilter(undefined, settings)
  expect(readFileSync(names[0] ?? '', 'utf8')).toBe('1')
})
