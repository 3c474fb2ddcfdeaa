import { execFileSync } from 'node:child_process'
import { join } from 'node:path'

// Tests that start quorate's own executables run the compiled ones. They import this file, which
// compiles changed sources.
execFileSync(join(import.meta.dirname, '../../scripts/prepare'), { stdio: 'inherit' })
