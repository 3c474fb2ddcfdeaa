import type { Cluster } from '../model/cluster.js'
import type { Problem } from '../model/problem.js'
import type { FindRecordedSpecs } from './absent-fields.js'
import type { FindHost } from './host-addresses.js'
import { loadLocatedFile } from './load.js'
import { validateTogether } from './neighbours.js'
import { sortByPosition } from './positions.js'

export interface LoadedFile {
  file: string
  /** Absent if the file itself has errors, but not if it only conflicts with another file. */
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
  findSpecs?: FindRecordedSpecs,
): Promise<LoadedFile[]> => {
  const results = await Promise.all(files.map((file) => loadLocatedFile(file, find, findSpecs)))
  const validFiles = results.flatMap(({ cluster, locate }, index) =>
    cluster && locate ? [{ cluster, locate, index }] : [],
  )
  const sharedFindings = validateTogether(validFiles.map((validFile) => validFile.cluster))

  return files.map((file, index) => {
    const { cluster, problems = [] } = results[index] ?? {}
    const conflicts = sharedFindings.flatMap((finding) => {
      const source = validFiles[finding.cluster]
      return source?.index === index ? [source.locate(finding)] : []
    })

    return {
      file,
      ...(cluster ? { cluster } : {}),
      problems: sortByPosition([...problems, ...conflicts]),
    }
  })
}
