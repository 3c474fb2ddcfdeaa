import { describe, expect, it } from 'vitest'
import {
  diagnoseRepository,
  listFindings,
  listUnexamined,
  repository,
} from './ansible/support/repository.js'

const files = {
  'keepalived.conf': `vrrp_script proxy {
  script "/usr/bin/curl -sk --max-time 1 https://127.0.0.1:6443/livez"
  interval 1
  fall 2
}
vrrp_instance api {
  nopreempt
  interface eth0
  virtual_router_id 51
  advert_int 1
  virtual_ipaddress {
    192.0.2.100
  }
  track_script {
    proxy
  }
}
`,
  'haproxy.cfg': 'listen api\n  bind :6443\n  mode tcp\n  server a 192.0.2.1:6443 check\n',
  'nginx.conf':
    'stream {\n  upstream api { server 192.0.2.1:6443; }\n  server { listen 6443; proxy_pass api; }\n}\n',
  'kubelet.service':
    '[Service]\nExecStart=/usr/bin/kubelet --config=/etc/kubelet.yaml\nRestart=always\n',
}

const listPasted = (name: string, text: string): string[] =>
  listFindings({ [name]: text }).filter((finding) => finding.includes('pasted-text'))

describe('a pasted character is an error', () => {
  it.each([
    ['keepalived.conf', /^ {2}/gm, '\u00a0\u00a0', 2],
    ['keepalived.conf', /"(.*)"/, '\u201c$1\u201d', 2],
    ['keepalived.conf', /^/, '\ufeff', 1],
    ['haproxy.cfg', 'mode tcp', 'mode\u00a0tcp', 3],
    ['nginx.conf', 'listen 6443', 'listen\u00a06443', 3],
    ['kubelet.service', '--config', '\u2013config', 2],
  ])('in %s, for %s', (name, from, to, line) => {
    expect(listPasted(name, files[name].replace(from, to))).toEqual([
      expect.stringMatching(`^error \\w+/pasted-text ${name}:${line}$`),
    ])
  })
})

it.each(Object.keys(files))('a comment in %s may have any character', (name) => {
  expect(listPasted(name, `# a\u00a0\u201cnote\u201d \u2013 für uns\n${files[name]}`)).toEqual([])
})

it('a byte order mark before a comment does no harm in keepalived.conf', () => {
  expect(listPasted('keepalived.conf', `\ufeff! note\n${files['keepalived.conf']}`)).toEqual([])
})

it('a keyword in upper case is not taken for a template', () => {
  const text = files['keepalived.conf'].replace('advert_int', 'ADVERT_INT')

  expect(listUnexamined({ 'keepalived.conf': text })).toContainEqual(
    expect.stringMatching(/:10: .*write it in lower case/),
  )
})

it('a correction changes nb_get_retry, which would override a new retry', () => {
  const check = 'SSL_GET {\nurl {\npath /readyz\n}\nconnect_timeout 9\nretry 1\nnb_get_retry 5\n}'
  const servers = [1, 2].map((n) => `real_server 192.0.2.${n} 6443 {\n${check}\n}\n`)
  const text = `virtual_server 192.0.2.100 6443 {\ndelay_loop 2\n${servers.join('')}}\n`

  const { findings } = diagnoseRepository({ 'keepalived.conf': text })
  const { correction } = findings.find(({ rule }) => rule === 'keepalived/slow-server-check')

  expect(correction.filter((line) => /^(nb_get_)?retry/.test(line.trim()))).toEqual([
    'nb_get_retry 1',
    'nb_get_retry 1',
  ])
})

describe('an inventory in YAML', () => {
  const withInventory = (text: string) =>
    repository({ 'inventory/hosts': undefined, 'inventory/hosts.yml': text })
  const inventory = (secondId: string): string =>
    `balancers:\n  hosts:\n    lb-1: {router_id: 51}\n    lb-2: {router_id: ${secondId}}\n`

  it.each([
    ['dashes at its end', `${inventory('52')}---\n`, 5],
    ['a tab', inventory('52').replace('    lb-2', '\tlb-2'), 4],
  ])('is named with its line if it has %s', (_, text, line) => {
    expect(listUnexamined(withInventory(text))).toContainEqual(
      expect.stringContaining(`inventory/hosts.yml: line ${line} is not valid YAML`),
    )
  })

  it.each([
    ['063', false],
    ['0x33', false],
    ['63', true],
  ])('has the number %s as Ansible reads it', (id, differs) => {
    expect(
      listFindings(withInventory(inventory(id)))
        .join()
        .includes('peer-mismatch'),
    ).toBe(differs)
  })
})
