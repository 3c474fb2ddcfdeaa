import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { machineChecks } from '../../src/check/machines.js'
import { runProcess } from '../../src/machine/process.js'
import { SshMachine } from '../../src/machine/ssh.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { problemError } from '../../src/model/problem.js'
import { observeMachine, unreachableFacts } from '../../src/observe/machine-facts.js'
import { demo } from '../support/demo.js'
import { noSshd, type Sshd, startSshd } from './support/sshd.js'

const query = { files: [], units: [] }

/** The texts of machines/reachable, or undefined if it passes. */
const evaluate = (machines) => {
  const cluster = {
    ...demo,
    machines: machines.map(({ machine }) => ({ name: machine, roles: [] })),
  }
  const { problem } = machineChecks[0].evaluate(cluster, { machines })
  return problem && getProblemTexts(problem)
}

describe.skipIf(noSshd())('the hint of check for a host that refuses quorate', () => {
  let sshd: Sshd
  let bastion: Sshd

  beforeAll(async () => {
    ;[sshd, bastion] = [await startSshd(), await startSshd()]
    copyFileSync(join(sshd.dir, 'id.pub'), join(bastion.dir, 'authorized'))

    // Stands for a user who answers yes to the question about a new host key.
    mkdirSync(join(sshd.dir, 'bin'))
    const script = '#!/bin/sh\nexec /usr/bin/ssh -F none -o StrictHostKeyChecking=accept-new "$@"\n'
    writeFileSync(join(sshd.dir, 'bin/ssh'), script, { mode: 0o755 })
  })

  afterAll(async () => {
    await sshd.stop()
    await bastion.stop()
  })

  const observe = async (target) => {
    const machine = new SshMachine({ ...target, configFile: 'none' })
    return observeMachine(machine, query).finally(() => machine.close())
  }

  const check = async (target) => evaluate([await observe(target)])

  const expectHintToWork = async (target, message) => {
    const texts = await check(target)
    expect(texts.message).toContain(message)

    const command = texts.remedy.slice(texts.remedy.indexOf(': ') + 2)
    const env = { PATH: `${join(sshd.dir, 'bin')}:${process.env.PATH}` }
    await runProcess(['sh', '-c', command], { env })
    expect(await check(target)).toBeUndefined()
  }

  const getJump = () => `${bastion.target.user}@127.0.0.1:${bastion.target.port}`

  const writeKnownHosts = async (name, ...sources) => {
    const path = join(sshd.dir, name)
    writeFileSync(path, (await runProcess(['cat', '/dev/null', ...sources])).stdout)
    return path
  }

  it.each([
    ['a changed key', () => [join(sshd.dir, 'known-wrong')], false, 'does not match'],
    ['an unknown key', () => [], false, 'is not in known_hosts'],
    ['an unknown key of a jump host', () => [], true, 'could not connect'],
    [
      'a changed key behind a jump host',
      () => [join(sshd.dir, 'known-wrong'), join(bastion.dir, 'known')],
      true,
      'does not match',
    ],
  ])('repairs %s', async (name, listSources, hasJump, message) => {
    const knownHostsFile = await writeKnownHosts(name.replaceAll(' ', '-'), ...listSources())
    const jump = hasJump ? { jump: getJump() } : {}

    await expectHintToWork({ ...sshd.target, knownHostsFile, ...jump }, message)
  })

  it('repairs a private key that others can read', async () => {
    chmodSync(sshd.target.identityFile, 0o644)
    await expectHintToWork(sshd.target, 'refused the SSH login')
  })

  it('installs the key that quorate uses, also if another machine is off', async () => {
    const identityFile = join(sshd.dir, 'other')
    const refused = await observe({ ...sshd.target, identityFile })
    const { knownHostsFile, port, user } = sshd.target

    expect(evaluate([unreachableFacts('off', 'no route to host'), refused]).remedy).toBe(
      `install your public key: ssh-copy-id -i ${identityFile} -o UserKnownHostsFile=${knownHostsFile} -p ${port} ${user}@127.0.0.1`,
    )
  })
})

it('the hint of check follows a refusal of sudo, and starts only a machine that is off', async () => {
  const sh = async (_script, { allowFailure }) => {
    const said = 'sudo: a password is required'
    if (allowFailure) return { exit: 1, stdout: '', stderr: said }
    throw problemError('sudo-refused', { address: '10.0.0.1', user: 'admin', said })
  }

  const refused = await observeMachine({ name: 'w-1', sh }, query)
  expect(evaluate([refused]).remedy).toContain('admin ALL=(ALL) NOPASSWD')
  expect(evaluate([unreachableFacts('w-1', 'no route')]).remedy).toContain('turn the machine on')
})
