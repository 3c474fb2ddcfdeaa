import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { TestCa } from '../../../client/support/certificates.js'
import { killChildProcess } from '../../../support/kill-child.js'

export type OidcProvider = Awaited<ReturnType<typeof startProvider>>

/**
 * Starts the package oidc-provider with a CA of its own. `prefix` is a command that runs it in
 * another network.
 */
export const startProvider = async (directory: string, address: string, prefix: string[] = []) => {
  const ca = await TestCa.make()
  const { cert, key } = await ca.leaf('provider', { ip: [address] })
  const [caFile, ...keyPairFiles] = Object.entries({
    'oidc-ca.crt': ca.ca,
    'oidc.crt': cert,
    'oidc.key': key,
  }).map(([name, text]) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 })
    return join(directory, name)
  })

  const [command, ...args] = [
    ...prefix,
    process.execPath,
    join(import.meta.dirname, 'provider.mjs'),
    address,
    ...keyPairFiles,
  ]

  const child = spawn(command, args, {
    env: { PATH: process.env.PATH, NODE_EXTRA_CA_CERTS: caFile },
  })
  let log = ''
  child.stderr.on('data', (chunk) => {
    log += chunk
  })

  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()

  const readResponse = async (): Promise<string> => {
    const { done, value } = await lines.next()
    if (done) throw new Error(`the provider has exited: ${log}`)
    return value.startsWith('response ') ? value.slice('response '.length) : readResponse()
  }

  const issuer = await readResponse()
  return {
    issuer,
    caFile,
    /** The AuthenticationConfiguration of docs/how-to/give-users-access.md. */
    configuration: {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthenticationConfiguration',
      jwt: [
        {
          issuer: { url: issuer, audiences: ['kubernetes'], certificateAuthority: ca.ca },
          claimMappings: {
            username: { claim: 'email', prefix: 'oidc:' },
            groups: { claim: 'groups', prefix: 'oidc:' },
          },
        },
      ],
    },
    /** Returns an ID token. */
    logIn: (name: string, client = 'kubernetes'): Promise<string> => {
      child.stdin.write(`${client} ${name}\n`)
      return readResponse()
    },
    stop: () => killChildProcess(child),
  }
}
