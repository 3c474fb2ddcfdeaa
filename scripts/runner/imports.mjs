// Which tests import a module. `vitest related` knows that too, but compiles every file to find out,
// which takes longer than most of the tests that it saves.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const relativeImport = /(?:\bfrom |\bimport |\bimport\(|\bnew URL\()'(\.[^']*)'/g
const pathInTests = /'(test\/[^']*)'/g
const typeImport = /^(?:import|export) type [^']*'[^']*'/gm

/** An import names the compiled file, so modules are compared without their extension. */
const withoutExtension = (path) => path.replace(/\.(js|tsx?)$/, '')

const listModules = (root) =>
  ['src', 'test', 'bench'].flatMap((directory) =>
    readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.tsx?$/.test(name))
      .map((name) => `${directory}/${name}`),
  )

/**
 * Reads the imports of the clone in `root`. Returns a function that lists the test files that are
 * among some modules or import one of them, also indirectly. Imports of types do not count. The
 * path of a script that a test starts does.
 * @type {(root: string) => (modules: string[]) => string[]}
 */
export const readImports = (root) => {
  const importersByModule = new Map()
  for (const file of listModules(root)) {
    const code = readFileSync(join(root, file), 'utf8').replace(typeImport, '')

    const imports = [...code.matchAll(relativeImport)].map(([, path]) => join(dirname(file), path))
    const scripts = [...code.matchAll(pathInTests)].map(([, path]) => path)

    for (const module of [...imports.map(withoutExtension), ...scripts]) {
      importersByModule.set(module, [...(importersByModule.get(module) ?? []), file])
    }
  }

  return (modules) => {
    // The loop also visits the files that it adds.
    const found = new Set(modules)
    for (const file of found) {
      for (const importer of importersByModule.get(withoutExtension(file)) ?? [])
        found.add(importer)
    }

    return [...found].filter((file) => file.endsWith('.test.ts')).sort()
  }
}
