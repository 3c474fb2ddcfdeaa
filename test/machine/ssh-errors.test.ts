import { expect, it } from 'vitest'
import { findSudoError, toSshConnectionError } from '../../src/machine/ssh-errors.js'

const login = { name: 'cp-1', address: '10.99.0.21', user: 'root', port: 22, isBehindProxy: false }

it('says that a lab is not running, instead of naming its network namespace', () => {
  const { problem } = toSshConnectionError(
    login,
    'nsenter: cannot open /run/netns/quorate-demo: No such file or directory\n',
    'true',
  )

  expect(problem.data.said).toBe('its lab is not running')
})

it.each([
  'sudo: a password is required',
  'sudo: a terminal is required to read the password',
  'sudo: interactive authentication is required',
  "sudo: I'm sorry ops. I'm afraid I can't do that",
  'sudo-rs: interactive authentication is required',
  "env: 'sudo': No such file or directory",
])('recognises that the user cannot become root: %s', (output) => {
  expect(findSudoError({ ...login, user: 'ops' }, `${output}\n`)?.problem).toMatchObject({
    code: 'Q3009',
    data: { said: output },
  })
  expect(findSudoError(login, `${output}\n`)).toBeUndefined()
})
