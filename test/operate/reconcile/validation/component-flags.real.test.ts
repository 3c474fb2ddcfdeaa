import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { runProcess } from '../../../../src/machine/process.js'
import { validateComponentFlags } from '../../../../src/operate/reconcile/validation/component-flags.js'
import { renderEtcdConfig } from '../../../../src/render/etcd.js'
import { apiServerBinary } from '../../../client/support/api-server.js'
import { etcdBinary, freePort } from '../../../client/support/etcd-cluster.js'
import { fast, named, stacked } from '../../../render/support/clusters.js'
import { killChildProcess } from '../../../support/kill-child.js'

const binaries = { etcd: etcdBinary(), 'kube-apiserver': apiServerBinary() }

describe.skipIf(!binaries.etcd || !binaries['kube-apiserver'])('user-supplied flags', () => {
  const listRejectedFlags = async (apiServer, extraArgs) => {
    const run = (binary: string, args) =>
      runProcess([binaries[binary], ...args], { allowFailure: true })

    return (
      await validateComponentFlags(stacked({ extraArgs: { apiServer }, etcd: { extraArgs } }), run)
    ).map(({ path }) => path.at(-1))
  }

  it('are accepted if their components know them', async () =>
    expect(
      await listRejectedFlags({ 'event-ttl': '2h' }, { 'quota-backend-bytes': '8589934592' }),
    ).toEqual([]))

  it('are each reported if their components reject the name, the value or a feature gate', async () =>
    expect(
      await listRejectedFlags(
        { v: '2', 'event-tll': '2h', 'event-ttl': '2x', 'feature-gates': 'None=true' },
        { quota: '1', 'pre-vote': 'maybe' },
      ),
    ).toEqual(['event-tll', 'event-ttl', 'feature-gates', 'quota', 'pre-vote']))

  it('mean the same in the etcd configuration file', async () => {
    const extraArgs = {
      'quota-backend-bytes': '8589934592',
      'corrupt-check-time': '1h30m',
      'auto-compaction-retention': '8',
      'pre-vote': 'false',
      'log-outputs': 'stderr',
      'feature-gates': 'StopGRPCServiceOnDefrag=true',
    }

    const cluster = stacked({ etcd: { extraArgs } })
    const dir = mkdtempSync(join(tmpdir(), 'quorate-etcd-'))
    const [client, peer] = [
      `http://127.0.0.1:${await freePort()}`,
      `http://127.0.0.1:${await freePort()}`,
    ]
    const renderedSettings = Object.entries(
      parse(renderEtcdConfig(cluster, named(cluster, 'cp-1'), fast)),
    )

    const localSettings = {
      name: 'a',
      'data-dir': dir,
      'initial-cluster': `a=${peer}`,
      'listen-client-urls': client,
      'advertise-client-urls': client,
    }

    const config = {
      ...Object.fromEntries(renderedSettings.filter(([name]) => name in extraArgs)),
      ...localSettings,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
    }

    writeFileSync(join(dir, 'etcd.yaml'), stringify(config))
    const etcd = spawn(binaries.etcd, [`--config-file=${dir}/etcd.yaml`], {
      stdio: ['ignore', 'ignore', 'pipe'],
    })

    try {
      let lastLine = ''
      for await (lastLine of createInterface(etcd.stderr)) {
        if (lastLine.includes('starting an etcd server')) break
      }
      expect(JSON.parse(lastLine)).toMatchObject({
        'quota-backend-bytes': 8589934592,
        'corrupt-check-time-interval': '1h30m0s',
        'auto-compaction-retention': '8h0m0s',
        'pre-vote': false,
        'feature-gates': expect.stringMatching(
          /CompactHashCheck=true.*StopGRPCServiceOnDefrag=true/,
        ),
      })
    } finally {
      await killChildProcess(etcd)
      rmSync(dir, { recursive: true })
    }
  })
})
