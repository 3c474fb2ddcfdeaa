import { expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { formatSshHint } from '../../src/machine/ssh-hint.js'
import { demo } from '../support/demo.js'

it.each([
  ['root', ''],
  ['admin', 'sudo '],
  [undefined, 'sudo '],
])('passes a script through both shells for the user %s', async (user, prefix) => {
  const cluster = { ...demo, machines: demo.machines.map((spec) => ({ ...spec, ssh: { user } })) }
  const hint = formatSshHint(cluster, 'cp-1', `true && echo 'a  "$b"'`)
  const stubs = 'sudo() { printf "sudo "; "$@"; }; quorate() { eval "$6"; }'

  expect((await runProcess(['sh', '-c', `${stubs}; ${hint}`])).stdout).toBe(`${prefix}a  "$b"\n`)
})
