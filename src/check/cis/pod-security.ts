import type { ComponentConfig } from '../../observe/cis/facts.js'
import { type ControlTest, evaluateSources, getValueOrThrow } from './control.js'
import { includesItem, parseFlagFile } from './settings.js'

/** The Pod Security Standards, from the weakest to the strictest. */
const levels = ['privileged', 'baseline', 'restricted']

interface PodSecurityConfig {
  defaults?: { enforce?: string }
  exemptions?: { namespaces?: string[]; usernames?: string[]; runtimeClasses?: string[] }
}

const parsePodSecurityConfig = (apiServer: ComponentConfig): PodSecurityConfig => {
  type Plugin = { name: string; path?: string; configuration?: PodSecurityConfig }
  const { plugins = [] } =
    parseFlagFile<{ plugins?: Plugin[] }>(apiServer, 'admission-control-config-file') ?? {}
  const { configuration, path } = plugins.find(({ name }) => name === 'PodSecurity') ?? {}
  if (path && !configuration) {
    throw new Error(`the settings of Pod Security are in ${path}, which quorate does not read`)
  }

  return configuration ?? {}
}

/**
 * Passes if Pod Security admission enforces at least this level by default. With `everywhere`, it
 * must also do so in every existing namespace except kube-system, whose pods need host access.
 */
export const testPodSecurity = (
  level: 'baseline' | 'restricted',
  { everywhere }: { everywhere: boolean },
): ControlTest => ({
  run: ({ components, namespaces }) =>
    evaluateSources(components['kube-apiserver'], (apiServer) => {
      if (includesItem('PodSecurity')(apiServer.flags['disable-admission-plugins'])) {
        return [false, 'the plugin PodSecurity is disabled']
      }

      const { defaults = {}, exemptions = {} } = parsePodSecurityConfig(apiServer)
      const { enforce: defaultLevel = 'privileged' } = defaults
      const isStrictEnough = (enforcedLevel: string): boolean =>
        levels.indexOf(enforcedLevel) >= levels.indexOf(level)

      const evidence = `the default level is ${defaultLevel}`
      if (!isStrictEnough(defaultLevel)) return [false, evidence]
      if (!everywhere) return [true, evidence]

      const weakerNamespaces = getValueOrThrow(namespaces).filter(
        ({ name, enforce = defaultLevel }) => {
          if (name === 'kube-system') return false
          return exemptions.namespaces?.includes(name) || !isStrictEnough(enforce)
        },
      )

      const exceptions = [
        ...weakerNamespaces.map(({ name }) => name),
        ...(exemptions.usernames ?? []),
        ...(exemptions.runtimeClasses ?? []),
      ]
      if (exceptions.length > 0) return [false, `${evidence}, but not for ${exceptions.join(', ')}`]

      return [true, `${evidence}; kube-system is not counted`]
    }),
  field: 'spec.controlPlane.files.apiServer.admission-control-config-file',
})
