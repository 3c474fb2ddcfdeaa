import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { keepalivedConf, validKeepalivedParts } from '../keepalived/support/configs.js'
import { doctor, runDoctorAsJson, useFileDirectories } from '../support/run-doctor.js'
import { sample } from '../support/samples.js'

const createDirectory = useFileDirectories()
const editSample = (...edits) => sample('haproxy/haproxy.cfg', ...edits).text

const faultyConfig = editSample(
  '  option redispatch\n',
  '',
  'shutdown-sessions',
  'shutdown-sessions  inter 10s # slow',
  '  bind :8443',
  '  timeout client 9s # short',
)

const repairedConfig = faultyConfig
  .replace('client 9s', 'client 1h')
  .replace('  inter 10s', '')
  .replace(
    'backend apiservers\n  o',
    'backend apiservers\n  default-server inter 2s fastinter 500ms downinter 1s fall 2\n  option redispatch 1\n  o',
  )

describe.each([[['git', 'apply']], [['patch', '-p1', '--fuzz=0']]])('%j', ([command, ...args]) => {
  const applyPatch = async (files: Record<string, string>) => {
    const cwd = createDirectory(files)
    const { out } = await doctor(cwd, '.', '--diff')

    const read = () =>
      Object.fromEntries(
        Object.keys(files).map((path) => [path, readFileSync(join(cwd, path), 'utf8')]),
      )

    expect(read()).toEqual(files)

    execFileSync(command, args, { cwd, input: out, stdio: 'pipe' })
    return read()
  }

  it.each([
    ['haproxy.cfg', (text) => text],
    ['windows.cfg', (text) => text.replaceAll('\n', '\r\n')],
    ['tabs.cfg', (text) => text.replace(/^ {2}/gm, '\t')],
    ['my "files"/größe.cfg', (text) => text],
    ['map.yaml', (text) => `data:\n  haproxy.cfg: |\n${text.replace(/^(?=.)/gm, '    ')}`],
    ['setup.sh', (text) => `cat <<E\n${text}E`],
  ])('applies the patch for %s, which keeps its format', async (path, format) => {
    expect(await applyPatch({ [path]: format(faultyConfig) })).toEqual({
      [path]: format(repairedConfig),
    })
  })

  it('applies one patch for several components', async () => {
    const patchedFiles = await applyPatch({
      'etcd.conf':
        'ETCD_LISTEN_PEER_URLS=＂http://10.0.0.1:2380＂ # peers\nETCD_INITIAL_CLUSTER_STATE=＂exist＂\n',
      'kubelet.service': '[Service]\nExecStart=/usr/bin/kubelet --config=/a',
      'keepalived.conf': keepalivedConf({ ...validKeepalivedParts, globals: ['vrrp_strict'] }),
    })

    expect(patchedFiles).toEqual({
      'etcd.conf':
        'ETCD_LISTEN_PEER_URLS="http://10.0.0.1:2380"\nETCD_INITIAL_CLUSTER_STATE="existing"\n',
      'kubelet.service':
        '[Service]\nRestart=on-failure\nRestartSec=1\nExecStart=/usr/bin/kubelet --config=/a',
      'keepalived.conf': keepalivedConf(validKeepalivedParts),
    })
  })
})

it('leaves out what is silenced, and names the directory for files outside of this one', async () => {
  const otherDirectory = createDirectory({ 'haproxy.cfg': faultyConfig })
  const { patch } = await runDoctorAsJson(
    createDirectory({}),
    otherDirectory,
    '--diff',
    '--ignore',
    'haproxy/idle-tiny',
  )

  expect(patch.text).not.toContain('+  timeout')

  execFileSync('patch', ['-p1', '-d', patch.folder], { input: patch.text })
  expect(readFileSync(join(otherDirectory, 'haproxy.cfg'), 'utf8')).toContain('option redispatch 1')
})
