import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { packageFile } from '../../../src/package.js'

// A shallow or partial clone lacks the commit, and git must not fetch it.
const gitOptions = { cwd: packageFile('.'), env: { ...process.env, GIT_NO_LAZY_FETCH: '1' } }

export const hasCommit = (release: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${release}:package.json`], gitOptions).status === 0

/** Compiles a release below `parent`, with the packages of this clone. Returns its CLI's path. */
export const compileRelease = (release: string, parent: string): string => {
  const cwd = mkdtempSync(join(parent, release))
  execFileSync('git', ['archive', '-o', join(cwd, 'source.tar'), release], gitOptions)
  execFileSync('tar', ['-xf', 'source.tar'], { cwd })
  symlinkSync(packageFile('node_modules'), join(cwd, 'node_modules'))

  const compilerArgs = ['-p', 'tsconfig.build.json', '--outDir', 'dist', '--noCheck']
  execFileSync('node_modules/.bin/tsc', compilerArgs, { cwd })
  execFileSync(process.execPath, ['scripts/bundle-programs.mjs', 'dist'], { cwd })

  return join(cwd, 'dist/cli/main.js')
}
