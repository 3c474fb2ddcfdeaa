// What `set-aside list` and `status` report.

import type { ReleasedVolume } from '../../features/addons/steps/released-volumes.js'
import type { SetAside } from '../../observe/set-aside.js'

export interface SetAsideList {
  cluster: string
  items: SetAside[]
  volumes: ReleasedVolume[]
  /** Machines that could not be queried, and `the API`. */
  unknown: { machine: string; reason: string }[]
}

/** Names a machine once, even if both queries have failed. */
export const withVolumes = (
  files: Pick<SetAsideList, 'items' | 'unknown'>,
  { volumes, unknown }: Pick<SetAsideList, 'volumes' | 'unknown'>,
): Omit<SetAsideList, 'cluster'> => {
  const otherFailures = unknown.filter(
    ({ machine }) => !files.unknown.some((failure) => failure.machine === machine),
  )

  return { items: files.items, volumes, unknown: [...files.unknown, ...otherFailures] }
}
