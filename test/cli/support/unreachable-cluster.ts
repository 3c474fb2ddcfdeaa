import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../operate/support/state-root.js'
import '../../support/compile.js'

export const cliMainPath = join(import.meta.dirname, '../../../dist/cli/main.js')

/** A cluster on a host where no SSH server listens. */
export const prepareUnreachableCluster = (): { file: string; env: NodeJS.ProcessEnv } => {
  const [file, bin] = [join(root, 'prod.yaml'), join(root, 'bin')]
  mkdirSync(bin)

  const sshError = 'ssh: connect to host 10.0.0.2 port 22: Connection refused'
  writeFileSync(join(bin, 'ssh'), `#!/bin/sh\nsleep 0.2\necho '${sshError}' >&2\nexit 255\n`, {
    mode: 0o755,
  })

  writeFileSync(
    file,
    `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: prod }
spec:
  endpoint: { address: 10.0.0.5 }
  balancer: external
  machines:
    - { name: cp-1, address: 10.0.0.2, roles: [control-plane, etcd], ssh: { user: root } }
`,
  )

  return { file, env: { ...process.env, PATH: `${bin}:${process.env.PATH}` } }
}
