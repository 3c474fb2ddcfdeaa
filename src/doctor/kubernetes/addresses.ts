// Tells the addresses of individual control planes from shared ones, using the files given to
// doctor.

import type { Site, SourceFile } from '../analyzer.js'
import { unlessPlaceholder } from '../formats/setting.js'
import { isLoopback, isWildcard } from '../formats/url.js'
import { keepalivedReader } from '../keepalived/reader.js'
import { cibReader } from '../pacemaker/cib.js'
import { kubernetesReader, listDocumentsOfKind, listInvocations } from './reader.js'

/** The virtual IPs of keepalived, Pacemaker and kube-vip. */
export const listConfiguredVirtualIps = (site: Site): Set<string | undefined> =>
  new Set([
    ...site
      .read(keepalivedReader)
      .flatMap(({ config }) =>
        config.flatMap(({ instances }) => instances.flatMap(({ addresses }) => addresses)),
      ),
    ...site
      .read(cibReader)
      .flatMap(({ config }) => config.resources.flatMap(({ address }) => address ?? [])),
    ...site
      .read(kubernetesReader)
      .flatMap(({ config }) =>
        config.kubeVips.flatMap(({ environment }) =>
          ['address', 'vip_address'].flatMap((name) => environment.get(name)?.value ?? []),
        ),
      ),
  ])

/** The addresses of individual control planes, each with the file that names it. */
export const findAdvertisedAddresses = (site: Site): Map<string, SourceFile> => {
  const virtualIps = listConfiguredVirtualIps(site)
  const settings = [
    ...listDocumentsOfKind(site, 'InitConfiguration').map(
      ({ document }) => document.get('localAPIEndpoint', 'advertiseAddress').setting,
    ),
    ...listDocumentsOfKind(site, 'JoinConfiguration').map(
      ({ document }) =>
        document.get('controlPlane', 'localAPIEndpoint', 'advertiseAddress').setting,
    ),
    ...listInvocations(site, 'kube-apiserver').map(({ flags }) => flags.get('advertise-address')),
  ].flatMap((setting) => unlessPlaceholder(setting) ?? [])

  const machineAddresses = settings.filter(
    ({ value }) => value && !isLoopback(value) && !isWildcard(value) && !virtualIps.has(value),
  )

  // An address that several hosts advertise belongs to no single control plane, so leave it out.
  const hostByAddress = new Map(machineAddresses.map(({ value, file }) => [value, file.host]))
  const sharedAddresses = new Set(
    machineAddresses
      .filter(
        ({ value, file }) =>
          file.host && hostByAddress.get(value) && hostByAddress.get(value) !== file.host,
      )
      .map(({ value }) => value),
  )

  return new Map(
    machineAddresses
      .filter(({ value }) => !sharedAddresses.has(value))
      .map(({ value, file }) => [value, file]),
  )
}

export const isFromLiveHost = ({ discovery }: Site, { host }: SourceFile): boolean =>
  discovery.hosts.some(({ name, live }) => live && name === host)

export const controlPlaneLossOutages = [
  { fault: 'control-plane-power', span: 'until repaired' },
] as const
