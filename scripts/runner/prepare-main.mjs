// Builds what a later stage needs, unless it exists.
//   node scripts/runner/prepare-main.mjs bundle|old-bundle|vm-kernel|s3-server
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { s3Directory } from './vitest.mjs'

const run = (binary, args, env = {}) => {
  const { status, error } = spawnSync(binary, args, {
    stdio: 'inherit',
    env: { ...process.env, ...env },
  })
  if (error) console.error(`${binary}: ${error.message}`)
  if (status !== 0) process.exit(1)
}

const buildBundle = (...version) =>
  run('node', ['dist/cli/main.js', 'bundle', 'build', ...version, '--source', 'modules', '--plain'])

const builders = {
  bundle: () => buildBundle(),
  // The Kubernetes version from which the tests upgrade.
  'old-bundle': async () =>
    buildBundle((await import('../../dist/config/versions.js')).knownVersions.at(-2)),
  'vm-kernel': () => {
    run('node_modules/.bin/tsc', ['-p', 'tsconfig.tools.json', '--outDir', '.quorate/vm/build'])
    return import('../../.quorate/vm/build/test/vm/kernel.js').then(({ ensureKernel }) =>
      ensureKernel(),
    )
  },
  's3-server': () => {
    if (existsSync(process.env.QUORATE_S3_SERVER ?? `${s3Directory}/versitygw`)) return
    run('go', ['install', 'github.com/versity/versitygw/cmd/versitygw@v1.8.0'], {
      GOBIN: s3Directory,
    })
  },
}

await builders[process.argv[2]]()
