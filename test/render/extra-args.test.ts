import { describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { hostedCommand } from '../../src/features/hosted/render/flags.js'
import { renderKubeadmConfig } from '../../src/render/kubeadm.js'
import { fast, named, stacked } from './support/clusters.js'

describe('flags of the user', () => {
  const extraArgs = {
    apiServer: { 'goaway-chance': '0.5', 'audit-log-maxage': '30' },
    scheduler: { v: '4' },
  }

  it("are passed to their component, and replace quorate's flags of the same name", () => {
    const cluster = stacked({ extraArgs })
    const text = renderKubeadmConfig(cluster, named(cluster, 'cp-1'), fast, { lab: true })
    const configuration = parseAllDocuments(text)
      .map((document) => document.toJS())
      .find((document) => document.kind === 'ClusterConfiguration')

    const values = (component: string, name: string): string[] =>
      configuration[component].extraArgs
        .filter((arg: { name: string }) => arg.name === name)
        .map((arg: { value: string }) => arg.value)

    expect(values('apiServer', 'goaway-chance')).toEqual(['0.5'])
    expect(values('apiServer', 'audit-log-maxage')).toEqual(['30'])
    expect(values('scheduler', 'v')).toEqual(['4'])
    expect(values('controllerManager', 'v')).toEqual([])
    expect(hostedCommand('kube-apiserver', cluster, fast)).toContain('--goaway-chance=0.5')
  })
})
