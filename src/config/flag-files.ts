import { basename } from 'node:path'
import type { Cluster, FlaggedComponent } from '../model/cluster.js'
import type { FieldPath } from './finding.js'

/** A file of `controlPlane.files`. */
export interface UserFile {
  component: FlaggedComponent
  /** Absent for a file that only other files refer to. */
  flag?: string
  /** Its name on the control plane. */
  name: string
  /** On this computer. */
  path: string
  field: FieldPath
}

/** All files of `controlPlane.files`. */
export const listControlPlaneUserFiles = ({
  controlPlane,
}: Pick<Cluster, 'controlPlane'>): UserFile[] =>
  (['apiServer', 'controllerManager', 'scheduler'] as const).flatMap((component) => {
    const { others = [], ...pathsByFlag } = controlPlane?.files?.[component] ?? {}
    const parentField = ['spec', 'controlPlane', 'files', component]
    const toFileName = (flag: string): string => (flag === 'config' ? 'scheduler-config' : flag)

    return [
      ...Object.entries(pathsByFlag).flatMap(([flag, path]) =>
        path
          ? [{ component, flag, name: toFileName(flag), path, field: [...parentField, flag] }]
          : [],
      ),
      ...others.map((path, i) => ({
        component,
        name: basename(path),
        path,
        field: [...parentField, 'others', i],
      })),
    ]
  })
