import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { packageScript } from '../../../../src/machine/package-script.js'

const packageLines =
  'haproxy haproxy.service haproxy\nkeepalived keepalived.service keepalived\nnft nftables.service nftables\nsocat - socat'

/** Runs the script on a host whose apt and systemd only record their arguments. */
describe('packages on a host in use', () => {
  let dir = ''

  const stubCommand = (name: string, text = ''): void => {
    writeFileSync(join(dir, name), `#!/bin/sh\necho "${name} $*" >> ${dir}/log\n${text}\n`)
    chmodSync(join(dir, name), 0o755)
  }

  const run = (): string[] => {
    writeFileSync(join(dir, 'log'), '')
    const script = packageScript('install/packages.sh', {
      wanted: packageLines,
      archive: '',
    }).replace('state=/var/lib/quorate', `state=${dir}`)

    try {
      execFileSync('/bin/sh', [], {
        input: script,
        env: { PATH: `${dir}:${dir}/tools` },
        stdio: ['pipe', 'pipe', 'pipe'],
      })
    } catch {
      // The log contains the result.
    }

    return readFileSync(join(dir, 'log'), 'utf8')
      .split('\n')
      .filter((line) => line && !line.startsWith('systemctl cat'))
  }

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'quorate-packages-'))
    execFileSync('sh', [
      '-c',
      `mkdir ${dir}/tools ${dir}/before && for p in mkdir rm mv cat tr grep; do ln -s "$(command -v $p)" ${dir}/tools/; done`,
    ])
    for (const name of ['haproxy', 'nft']) stubCommand(name)
    stubCommand('dpkg')
    stubCommand('apt-get')

    // Only the user's services exist.
    stubCommand(
      'systemctl',
      'case "$1 $2" in "cat haproxy.service"|"cat nftables.service") exit 0;; cat*) exit 1;; esac',
    )
  })

  afterEach(() => rmSync(dir, { recursive: true, force: true }))

  it('changes only services that it installs', () => {
    const output = run()

    expect(output.filter((line) => line.startsWith('apt-get'))).toEqual([
      expect.stringMatching(/ keepalived socat$/),
    ])
    expect(readFileSync(join(dir, 'before/packages'), 'utf8')).toBe(
      'keepalived.service keepalived\n- socat\n',
    )
    expect(output.filter((line) => line.startsWith('systemctl'))).toEqual([
      'systemctl mask --quiet keepalived.service',
      'systemctl unmask --quiet keepalived.service',
      'systemctl disable --quiet keepalived.service',
    ])
  })

  it('changes nothing while another process uses the package manager', () => {
    writeFileSync(join(dir, 'perl'), '#!/bin/sh\necho apt-get\n', { mode: 0o755 })
    expect(run()).toEqual([])

    // An interrupted installation.
    writeFileSync(join(dir, 'new-services'), 'keepalived.service\n')
    expect(run()).toEqual([])
  })

  it('enables services again after a run that was killed during apt', () => {
    stubCommand('apt-get', 'kill -9 $PPID')
    expect(run().at(-1)).toMatch(/^apt-get/)

    stubCommand('keepalived')
    stubCommand('socat')
    expect(run()).toEqual([
      'dpkg --configure -a',
      'systemctl unmask --quiet keepalived.service',
      'systemctl disable --quiet keepalived.service',
    ])
    expect(run()).toEqual([])
  })
})
