import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { guestFile } from '../../src/package.js'
import { omitSections } from '../../src/render/script-sections.js'

let dir = ''

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-watch-'))
})

afterEach(() => rmSync(dir, { recursive: true, force: true }))

/** What a check finds: the number of pod routes, and the tables of nftables. */
interface NetworkState {
  routes?: number
  tables?: readonly string[]
  forwards?: boolean
}

const allTables = ['quorate', 'kube-proxy', 'cni_hostport']

/** Runs one check after another. Returns the commands that change something. */
const runChecks = (...checks: NetworkState[]): string[] => {
  const fakeCommand = (name: string, text: string): void => {
    writeFileSync(join(dir, name), `#!/bin/sh\ncheck=$(cat ${dir}/check 2>/dev/null)\n${text}\n`)
    chmodSync(join(dir, name), 0o755)
  }

  checks.forEach(({ routes = 2, tables = allTables, forwards = true }, n) => {
    mkdirSync(join(dir, `${n + 1}`))
    writeFileSync(join(dir, `${n + 1}`, 'routes'), '10.244.1.0/24 via 10.0.0.1\n'.repeat(routes))
    writeFileSync(join(dir, `${n + 1}`, 'ip_forward'), forwards ? '1\n' : '0\n')
    writeFileSync(
      join(dir, `${n + 1}`, 'tables'),
      tables.map((table) => `table ip ${table}\n`).join(''),
    )
  })

  writeFileSync(join(dir, 'log'), '')
  writeFileSync(join(dir, 'pod-routes'), '10.244.1.0/24 via 10.0.0.1\n10.244.2.0/24 via 10.0.0.2\n')
  writeFileSync(join(dir, 'network'), 'PODS=10.244.0.0/16\nPOD_SUBNET=10.244.0.0/16\n')
  fakeCommand('sleep', `echo $((check + 1)) > ${dir}/check; [ "$check" != ${checks.length} ]`)
  fakeCommand('ip', `cat ${dir}/$check/routes`)

  fakeCommand(
    'nft',
    `case "$*" in
  'list tables') cat ${dir}/$check/tables ;;
  'list table ip '*) grep "^table ip $4$" ${dir}/$check/tables ;;
  '-f -') echo "nft $(cat)" >> ${dir}/log ;;
esac`,
  )

  for (const name of ['systemctl', 'pkill']) fakeCommand(name, `echo "${name} $*" >> ${dir}/log`)
  fakeCommand('firewall', `echo "firewall $1 $POD_SUBNET" >> ${dir}/log`)

  const script = omitSections(guestFile('services/network-watch.sh'), 'VXLAN')
    .replaceAll('/etc/quorate/', `${dir}/`)
    .replace('/proc/sys/net/$1', `${dir}/$(cat ${dir}/check)/\${1#ipv4/}`)
    .replace(/\$\{0%.{3}/, dir)
  execFileSync('sh', [], { input: script, env: { PATH: `${dir}:${process.env.PATH}` } })

  const log = readFileSync(join(dir, 'log'), 'utf8').trim().split('\n')
  const rules = 'firewall open 10.244.0.0/16'
  expect(log.filter((line) => line === rules)).toHaveLength(checks.length)

  return log.filter((line) => line !== rules)
}

it('changes nothing while everything is there', () => {
  expect(runChecks({}, {})).toEqual([])
})

it('restores missing pod routes', () => {
  expect(runChecks({ routes: 0 })).toEqual(['systemctl restart quorate-network.service'])
})

it('turns on IP forwarding again', () => {
  expect(runChecks({ forwards: false }, {})).toEqual(['systemctl restart quorate-network.service'])
})

it('restores masquerading, Services and host ports once after all rules were removed', () => {
  const restored = { tables: ['quorate', 'cni_hostport'] }
  expect(runChecks({}, { tables: [] }, restored, {})).toEqual([
    'systemctl restart quorate-network.service',
    expect.stringMatching(/^pkill --ns \d+ --nslist net -x kube-proxy$/),
    'nft table ip cni_hostport',
  ])
})

it('does not kill a kube-proxy that has not written its rules yet', () => {
  expect(runChecks({ tables: ['quorate'] }, { tables: ['quorate'] })).toEqual([])
})
