import { expect, it } from 'vitest'
import { doctor, useFileDirectories } from '../support/run-doctor.js'
import { sample } from '../support/samples.js'

const createDirectory = useFileDirectories()
const editSample = (...edits) => sample('haproxy/haproxy.cfg', ...edits).text

it.each([
  ['no-readiness', 'it begins with a test', editSample('  option httpchk GET /readyz\n', '')],
  ['two-backends', 'it needs your decision', editSample(/ {2}server c.*\n/, '')],
  [
    'idle-tiny',
    'its hunk would show a password',
    editSample('  bind :8443', '  timeout client 9s\n  stats auth me:s3cr3t'),
  ],
  [
    'idle-tiny',
    'its hunk has control characters, or text that is not UTF-8',
    editSample('  bind :8443', '  timeout client 9s # \x1b[2J'),
  ],
  [
    'idle-tiny',
    'a template or a shell changes its line',
    `cat <<E\n${editSample('  bind :8443', '  timeout client 9s # \\$1')}E\n`,
  ],
])('lists haproxy/%s, because %s', async (rule, reason, text) => {
  const { out, err } = await doctor(createDirectory({ lb: text }), '.', '--diff')
  expect([out, err]).toEqual(['', expect.stringContaining(`haproxy/${rule}: ${reason}`)])
})
