import { readFileSync, writeFileSync } from 'node:fs'
import { generatedFiles } from './pages.js'

const read = (file: string): string | undefined => {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return undefined
  }
}

// Run by scripts/generate-docs in the root of a clone.
const onlyCheck = process.argv.includes('--check')
let stale = 0

for (const [file, text] of Object.entries(await generatedFiles())) {
  if (read(file) === text) continue
  stale++
  if (onlyCheck) process.stderr.write(`${file} is out of date; run scripts/generate-docs\n`)
  else writeFileSync(file, text)
}

process.stderr.write(onlyCheck ? `${stale} stale files\n` : `${stale} files written\n`)
process.exitCode = onlyCheck && stale > 0 ? 1 : 0
