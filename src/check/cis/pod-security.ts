import type { Program } from '../../observe/cis/facts.js'
import { evaluateEach, required, type Test } from './control.js'
import { documentOf, has } from './settings.js'

const levels = ['privileged', 'baseline', 'restricted']

interface Configuration {
  defaults?: { enforce?: string }
  exemptions?: { namespaces?: string[]; usernames?: string[]; runtimeClasses?: string[] }
}

const configurationOf = (running: Program): Configuration => {
  type Plugin = { name: string; path?: string; configuration?: Configuration }
  const { plugins = [] } =
    documentOf<{ plugins?: Plugin[] }>(running, 'admission-control-config-file') ?? {}
  const { configuration, path } = plugins.find(({ name }) => name === 'PodSecurity') ?? {}
  if (path && !configuration) {
    throw new Error(`the settings of Pod Security are in ${path}, which quorate does not read`)
  }

  return configuration ?? {}
}

/**
 * Passes if new namespaces have this level. With `everywhere`, so must all others but kube-system,
 * whose pods need the host.
 */
export const podSecurity = (
  level: 'baseline' | 'restricted',
  { everywhere }: { everywhere: boolean },
): Test => ({
  run: ({ programs, namespaces }) =>
    evaluateEach(programs['kube-apiserver'], (running) => {
      if (has('PodSecurity')(running.flags['disable-admission-plugins'])) {
        return [false, 'the plugin PodSecurity is disabled']
      }

      const { defaults: { enforce: usual = 'privileged' } = {}, exemptions = {} } =
        configurationOf(running)
      const suffices = (enforced: string): boolean =>
        levels.indexOf(enforced) >= levels.indexOf(level)

      const seen = `the default level is ${usual}`
      if (!suffices(usual) || !everywhere) return [suffices(usual), seen]

      const weaker = required(namespaces)
        .filter(
          ({ name, enforce = usual }) =>
            name !== 'kube-system' && (exemptions.namespaces?.includes(name) || !suffices(enforce)),
        )
        .map(({ name }) => name)

      const exceptions = [
        ...weaker,
        ...(exemptions.usernames ?? []),
        ...(exemptions.runtimeClasses ?? []),
      ]

      return [
        exceptions.length === 0,
        exceptions.length > 0
          ? `${seen}, but not for ${exceptions.join(', ')}`
          : `${seen}; kube-system is not counted`,
      ]
    }),
  field: 'spec.controlPlane.files.apiServer.admission-control-config-file',
})
