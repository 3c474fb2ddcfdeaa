import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { missingPackages } from '../src/bundle/host-packages.js'
import { labWeight } from '../src/lab/cgroups.js'

it('the container image contains all packages that quorate needs, and nothing that was compiled on the host', () => {
  const text = readFileSync('Containerfile', 'utf8')
  const packages = (['rootfs', 'pause', 'runc', 'lab', 'modules'] as const).flatMap((purpose) =>
    missingPackages(purpose, () => false),
  )

  for (const name of packages) expect(text).toMatch(new RegExp(`\\s${name}\\s`))

  const ignored = readFileSync('.dockerignore', 'utf8').split('\n')
  for (const name of ['node_modules', 'dist', '.quorate']) expect(ignored).toContain(name)
})

it('the documented container gets as much CPU time as a lab outside of it', () => {
  for (const file of ['Containerfile', 'docs/how-to/run-in-a-container.md']) {
    expect(readFileSync(file, 'utf8')).toMatch(
      new RegExp(`podman run .*--cpu-shares=${labWeight * 1024} `),
    )
  }
})
