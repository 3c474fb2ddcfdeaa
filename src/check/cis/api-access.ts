// CIS benchmark tests of the API server's authentication and authorization. Each setting can come
// from a flag or a configuration file. The callbacks return [whether the control is met, evidence].

import type { ComponentConfig } from '../../observe/cis/facts.js'
import { type ControlTest, evaluateSources } from './control.js'
import { describeFlag, isFalse, parseFlagFile, type Rule, testComponent } from './settings.js'

interface AuthenticationConfig {
  anonymous?: { enabled?: boolean; conditions?: { path: string }[] }
  jwt?: { issuer: { url: string } }[]
}

const parseAuthenticationConfig = (apiServer: ComponentConfig): AuthenticationConfig =>
  parseFlagFile(apiServer, 'authentication-config') ?? {}

/** Passes if the API server accepts anonymous requests for these paths at most. */
export const testAnonymousPaths = (allowedPaths: readonly string[]): ControlTest => ({
  ...testComponent('kube-apiserver', 'anonymous-auth', (apiServer) => {
    const { anonymous } = parseAuthenticationConfig(apiServer)
    const file = apiServer.flags['authentication-config']
    if (!anonymous) {
      const fileNote = file ? `, and no field anonymous in ${file}` : ''
      const evidence = `${describeFlag(apiServer, 'anonymous-auth')}${fileNote}`
      return [isFalse(apiServer.flags['anonymous-auth']), evidence]
    }

    if (!anonymous.enabled) return [true, `${file} turns them off`]

    const paths = (anonymous.conditions ?? []).map(({ path }) => path)
    const isRestricted = paths.length > 0 && paths.every((path) => allowedPaths.includes(path))
    return [isRestricted, `${file} allows them for ${paths.join(', ') || 'all paths'}`]
  }),
  // Points to the file, because --anonymous-auth=false would fail the health probes of the kubelet
  // and the load balancers.
  field: 'spec.controlPlane.files.apiServer.authentication-config',
})

/**
 * Applies a rule to the API server's authorization modes. Without the flag and without a
 * configuration file, the API server allows everything.
 */
export const testAuthorizers = (rule: Rule): ControlTest =>
  testComponent('kube-apiserver', 'authorization-mode', (apiServer) => {
    const file = parseFlagFile<{ authorizers?: { type: string }[] }>(
      apiServer,
      'authorization-config',
    )
    if (!file) {
      const modes = apiServer.flags['authorization-mode'] ?? 'AlwaysAllow'
      return [rule(modes), describeFlag(apiServer, 'authorization-mode')]
    }

    const types = (file.authorizers ?? []).map(({ type }) => type).join()
    return [rule(types), `${apiServer.flags['authorization-config']} has ${types}`]
  })

export const tokenIssuersTest: ControlTest = {
  run: ({ components }) =>
    evaluateSources(components['kube-apiserver'], (apiServer) => {
      const issuers = [
        apiServer.flags['oidc-issuer-url'] ?? [],
        (parseAuthenticationConfig(apiServer).jwt ?? []).map(({ issuer }) => issuer.url),
      ].flat()

      return ['manual', issuers.length > 0 ? `OIDC with ${issuers.join(', ')}` : 'no OIDC provider']
    }),
}
