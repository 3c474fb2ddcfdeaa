// Builds what a later stage needs, unless it exists.
//   node scripts/runner/prepare-main.mjs NAME
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { s3Directory, s3Server } from './vitest.mjs'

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

/** Imports a file of test/support, which Node 20 cannot run without compiling it. */
const importSupport = (name) => {
  run('node_modules/.bin/tsc', ['-p', 'tsconfig.tools.json', '--outDir', '.quorate/support'])
  return import(`../../.quorate/support/test/support/${name}.js`)
}

const buildPlugin = async (name) => (await importSupport('plugins/plugins')).ensurePlugin(name)

const builders = {
  bundle: () => buildBundle(),
  // The Kubernetes version from which the tests upgrade.
  'old-bundle': async () =>
    buildBundle((await import('../../dist/config/versions.js')).knownVersions.at(-2)),
  cilium: () => buildPlugin('cilium'),
  flannel: () => buildPlugin('flannel'),
  'other-versions': async () => (await importSupport('kubeadm/releases')).compileOtherVersions(),
  'vm-kernel': async () => (await importSupport('vm/kernel')).ensureKernel(),
  's3-server': () => {
    if (existsSync(s3Server)) return
    run('go', ['install', 'github.com/versity/versitygw/cmd/versitygw@v1.8.0'], {
      GOBIN: s3Directory,
    })
  },
}

await builders[process.argv[2]]()
