import { expect, it } from 'vitest'
import { renderProxyDropIn } from '../../src/render/systemd.js'

const render = (os?: string) => renderProxyDropIn('haproxy', { lab: false, os }).content

it.each(['Ubuntu 22.04.5 LTS', 'Linux Mint 21.3', 'Debian GNU/Linux 11 (bullseye)'])(
  'turns off the check of haproxy that would fail without the socket on %s',
  (os) => expect(render(os)).toMatch(/^ExecStartPre=$/m),
)

it.each(['Ubuntu 24.04.1 LTS', 'Debian GNU/Linux 12 (bookworm)', 'Debian GNU/Linux 13 (trixie)'])(
  'needs no such line on %s',
  (os) => expect(render(os)).not.toContain('ExecStartPre'),
)
