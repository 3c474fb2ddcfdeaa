// Replaces the file of a component that keeps running, and types the advice of `quorate check`.

import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { packageProgram } from '../../../src/package.js'
import { clusters } from '../../support/lab/clusters.js'
import { spawnCommand } from '../../support/lab/quorate.js'

const name = 't-edited'
const { state, cwd, write, run, ok, ssh } = clusters(name)
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 1, workers: 1, balancers: 2, zones: 1 }),
)

const typeInShell = (command: string) => {
  const definition = `quorate() { ${process.execPath} ${packageProgram('cli/main')} "$@"; }`
  return spawnCommand(['sh', '-c', `${definition}; ${command}`], { state, cwd, limitMs: 300_000 })
    .ended
}

const cause = 'haproxy does not work, and somebody has edited /etc/haproxy/haproxy.cfg'

it('restores only the file with which haproxy runs without serving the API', async () => {
  await ok(['up', file])
  for (const machine of ['lb-1', 'lb-2']) {
    await ssh(
      file,
      machine,
      `printf 'global\\n  stats socket /run/haproxy/stock.sock\\n' > /etc/haproxy/haproxy.cfg
      systemctl restart haproxy
      sed -i '/^global_defs/a router_id mine' /etc/keepalived/keepalived.conf`,
    )
  }

  let failures = ''
  const check = async () => {
    failures = (await run(['check', file])).out
    return failures
  }
  await expect.poll(check, { timeout: 45_000 }).toContain('no machine holds')
  expect(failures).toContain(`lb-1: ${cause}`)
  expect(failures).toContain(`lb-2: ${cause}`)

  const refused = await run(['up', file])
  expect(refused.err).toContain(cause)
  expect(refused.exit).not.toBe(0)

  const { exit, out, err } = await typeInShell(/next: (.*)/.exec(failures)[1])
  expect(exit, out + err).toBe(0)
  await ok(['check', file])

  for (const machine of ['lb-1', 'lb-2']) {
    const script = `grep -q mine /etc/keepalived/keepalived.conf &&
      grep -q stock.sock /var/lib/quorate/set-aside/repairs/haproxy.cfg`
    await ok(['ssh', '--file', file, machine, '--', script])
  }
})
