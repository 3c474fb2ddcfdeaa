// Writes the generated reference pages, or with --check only reports the outdated ones.
// scripts/generate-docs runs it in the root of a clone.

import { readFileSync, writeFileSync } from 'node:fs'
import { renderGeneratedDocs } from './pages.js'

const readIfExists = (file: string): string | undefined => {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return undefined
  }
}

const onlyCheck = process.argv.includes('--check')
let staleCount = 0

for (const [file, text] of Object.entries(await renderGeneratedDocs())) {
  if (readIfExists(file) === text) continue

  staleCount++
  if (onlyCheck) process.stderr.write(`${file} is out of date; run scripts/generate-docs\n`)
  else writeFileSync(file, text)
}

process.stderr.write(onlyCheck ? `${staleCount} stale files\n` : `${staleCount} files written\n`)
process.exitCode = onlyCheck && staleCount > 0 ? 1 : 0
