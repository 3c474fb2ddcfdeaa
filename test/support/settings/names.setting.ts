import { expect } from 'vitest'
import type { Setting, SettingsLab } from './settings-lab.js'

const names = ['api.corp.example', 'k8s.corp.example']

/**
 * curl's status for each name at each API server, and at the endpoint. 60 = the certificate is not
 * valid for the name.
 */
const collectCurlStatuses = async (lab: SettingsLab): Promise<string[]> => {
  const addresses = [
    '10.99.0.10',
    ...lab.base.machines.flatMap(({ roles, address }) =>
      roles.includes('control-plane') ? [address] : [],
    ),
  ]

  const query = (name: string, address: string): string =>
    `curl -s -o /dev/null --noproxy '*' --cacert /etc/kubernetes/pki/ca.crt --resolve ${name}:6443:${address} https://${name}:6443/readyz; echo $?`

  const script = names
    .flatMap((name) => addresses.map((address) => query(name, address)))
    .join('\n')
  return [...new Set((await lab.ssh('w-1', script)).trim().split('\n'))]
}

export const settings: Setting[] = [
  {
    name: 'endpoint.name and endpoint.extraNames',
    addTo: (spec) => {
      spec.endpoint = {
        address: '10.99.0.10',
        ...spec.endpoint,
        name: names[0],
        extraNames: names.slice(1),
      }
    },
    expectOn: async (lab) => expect(await collectCurlStatuses(lab)).toEqual(['0']),
    expectOff: async (lab) => expect(await collectCurlStatuses(lab)).toEqual(['60']),
  },
]
