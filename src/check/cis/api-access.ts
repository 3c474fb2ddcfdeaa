import type { Program } from '../../observe/cis/facts.js'
import { evaluateEach, type Test } from './control.js'
import { documentOf, isFalse, program, type Rule, showFlag } from './settings.js'

interface Authentication {
  anonymous?: { enabled?: boolean; conditions?: { path: string }[] }
  jwt?: { issuer: { url: string } }[]
}

const authenticationOf = (running: Program): Authentication =>
  documentOf(running, 'authentication-config') ?? {}

/** Passes if anonymous requests are accepted for no other paths than these. */
export const anonymousOnlyFor = (allowed: readonly string[]): Test => ({
  ...program('kube-apiserver', 'anonymous-auth', (running) => {
    const { anonymous } = authenticationOf(running)
    const file = running.flags['authentication-config']
    if (!anonymous) {
      const seen = `${showFlag(running, 'anonymous-auth')}${file ? `, and no field anonymous in ${file}` : ''}`
      return [isFalse(running.flags['anonymous-auth']), seen]
    }

    if (!anonymous.enabled) return [true, `${file} turns them off`]

    const paths = (anonymous.conditions ?? []).map(({ path }) => path)
    return [
      paths.length > 0 && paths.every((path) => allowed.includes(path)),
      `${file} allows them for ${paths.join(', ') || 'all paths'}`,
    ]
  }),
  // --anonymous-auth=false would fail the probes of the kubelet and of balancers.
  field: 'spec.controlPlane.files.apiServer.authentication-config',
})

/** Without a flag and without a file, the API server allows everything. */
export const authorizers = (rule: Rule): Test =>
  program('kube-apiserver', 'authorization-mode', (running) => {
    const file = documentOf<{ authorizers?: { type: string }[] }>(running, 'authorization-config')
    if (!file) {
      return [
        rule(running.flags['authorization-mode'] ?? 'AlwaysAllow'),
        showFlag(running, 'authorization-mode'),
      ]
    }

    const types = (file.authorizers ?? []).map(({ type }) => type).join()
    return [rule(types), `${running.flags['authorization-config']} has ${types}`]
  })

export const tokenIssuers: Test = {
  run: ({ programs }) =>
    evaluateEach(programs['kube-apiserver'], (running) => {
      const issuers = [
        running.flags['oidc-issuer-url'] ?? [],
        (authenticationOf(running).jwt ?? []).map(({ issuer }) => issuer.url),
      ].flat()

      return ['manual', issuers.length > 0 ? `OIDC with ${issuers.join(', ')}` : 'no OIDC provider']
    }),
}
