import { z } from 'zod'

/** The components whose versions a cluster keeps until it is upgraded, as it does Kubernetes. */
export const versionedComponents = ['containerd', 'runc', 'etcd', 'coredns'] as const
export type VersionedComponent = (typeof versionedComponents)[number]

/** Versions such as 2.4.4, without a leading v. */
export type ComponentVersions = Record<VersionedComponent, string>

/** Where a cluster or a bundle differs from what this release pins. */
export type HeldVersions = { [Name in VersionedComponent]?: string | undefined } & {
  /** Kubernetes versions that were installed before a release pinned them. */
  unpinnedKubernetes?: string[] | undefined
}

export const componentVersionPattern = /^\d+\.(0|[1-9]\d*)\.(0|[1-9]\d*)$/

const version = (description: string): z.ZodOptional<z.ZodString> =>
  z
    .string()
    .regex(componentVersionPattern, 'MAJOR.MINOR.PATCH, without a leading v')
    .meta({ description })
    .optional()

export const componentVersionSettings = {
  componentVersions: z
    .strictObject({
      containerd: version('Patch release of containerd.'),
      runc: version('Patch release of runc.'),
      etcd: version('Patch release of the minor version in spec.etcd.version.'),
      coredns: version('Release of CoreDNS.'),
    })
    .meta({
      description:
        'Versions to install in place of the pinned ones. Without a field, a cluster keeps its version until quorate upgrade finds a newer pinned one.',
    })
    .optional(),
}
