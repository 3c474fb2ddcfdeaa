import type { Cluster } from '../model/cluster.js'
import type { Problem } from '../model/problem.js'
import type { FindHost } from './host-addresses.js'
import { loadLocatedFile } from './load.js'
import { validateTogether } from './neighbours.js'
import { inOrder } from './positions.js'

export interface LoadedFile {
  file: string
  /** Absent if the file itself has errors. A conflict with another file leaves it. */
  cluster?: Cluster
  /** In the order of the file. */
  problems: Problem[]
}

/**
 * Loads the files of clusters that share one network. Each conflict between two clusters is a
 * problem of one of their files.
 */
export const loadTogether = async (
  files: readonly string[],
  find?: FindHost,
): Promise<LoadedFile[]> => {
  const loaded = await Promise.all(files.map((file) => loadLocatedFile(file, find)))
  const good = loaded.flatMap(({ cluster, locate }, index) =>
    cluster && locate ? [{ cluster, locate, index }] : [],
  )
  const shared = validateTogether(good.map((one) => one.cluster))

  return files.map((file, index) => {
    const { cluster, problems = [] } = loaded[index] ?? {}
    const conflicts = shared.flatMap((finding) => {
      const about = good[finding.cluster]
      return about?.index === index ? [about.locate(finding)] : []
    })

    return { file, ...(cluster ? { cluster } : {}), problems: inOrder([...problems, ...conflicts]) }
  })
}
