import type { SourceFile } from '../analyzer.js'
import { type Invocation, parseInvocation } from './command-line.js'
import type { Setting } from './setting.js'
import type { YamlValue } from './yaml.js'

export interface Container extends Invocation {
  spec: YamlValue
}

/**
 * Lists the containers of a Pod or DaemonSet with `hostNetwork`, such as a control plane static
 * pod.
 */
export const listHostNetworkContainers = (file: SourceFile, document: YamlValue): Container[] => {
  const kind = document.get('kind').text
  const pod = kind === 'DaemonSet' ? document.get('spec', 'template', 'spec') : document.get('spec')
  if ((kind !== 'Pod' && kind !== 'DaemonSet') || pod.get('hostNetwork').text !== 'true') return []

  return pod.get('containers').items.map((spec): Container => {
    const getList = (key: string): Setting[] =>
      spec.get(key).items.flatMap((item) => item.setting ?? [])
    const command = getList('command')
    const args = getList('args')

    // Without `command`, the image name (less its tag and digest) identifies the binary.
    const image: Setting = {
      value: (spec.get('image').text ?? '').replace(/(@.*|:[^/:]*)$/, '').replace(/:[^/:]*$/, ''),
      file,
      line: spec.line,
    }

    const environment = new Map(
      spec.get('env').items.map((item): [string, Setting] => {
        const value = item.get('value').setting ?? {
          value: item.get('valueFrom').entries.length > 0 ? '$(unknown)' : '',
          file,
          line: item.line,
        }

        return [item.get('name').text ?? '', value]
      }),
    )

    const invocation = parseInvocation([...(command.length > 0 ? command : [image]), ...args])
    // An image's entrypoint can add flags and accept positional arguments, so the flags are fully
    // known only with an explicit `command`.
    const isComplete =
      invocation.isComplete && command.length > 0 && spec.get('envFrom').items.length === 0

    return {
      ...invocation,
      strays: command.length > 0 ? invocation.strays : [],
      isComplete,
      file,
      line: command[0]?.line ?? spec.line,
      form: 'pod',
      environment,
      spec,
    }
  })
}
