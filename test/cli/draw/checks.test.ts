import { describe, expect, it } from 'vitest'
import { listChecks } from '../../../src/check/registry.js'
import { renderFailedChecks } from '../../../src/cli/draw/checks.js'
import { selectGlyphs } from '../../../src/cli/glyphs.js'
import { createPalette } from '../../../src/cli/style.js'
import { hintContext } from '../../../src/model/hint-context.js'
import type { Observed } from '../../../src/model/observed.js'
import type { Live } from '../../../src/observe/live.js'
import { healthyLive, healthyObserved } from '../../check/support/healthy.js'
import { demo } from '../../support/demo.js'

/** The report about a lab after a failure. */
const renderReport = (fail: (observed: Observed, live: Live) => void): string[] => {
  const [observed, live] = [healthyObserved(demo), healthyLive(demo)]
  fail(observed, live)
  Object.assign(hintContext, { place: 'lab', file: undefined })

  const results = listChecks(demo).map((check) => check.evaluate(demo, observed, live))
  return renderFailedChecks(results, {
    glyphs: selectGlyphs({}),
    palette: createPalette(false),
    columns: 80,
  })
}

/** Stops etcd on a machine, and with it the API server. */
const stopEtcd = (name: string, { etcd, apiServers, balancers }: Observed, live: Live): void => {
  const index = etcd.findIndex((member) => member.machine === name)
  etcd[index] = { machine: name, endpoint: '', reachable: false, error: 'connection refused' }
  apiServers[index] = { machine: name, endpoint: '', ready: false, failed: ['connection refused'] }
  for (const backend of balancers.flatMap(({ backends }) => backends)) {
    if (backend.server === name) backend.status = 'DOWN'
  }
  live.certificates = live.certificates?.filter((certificate) => certificate.machine !== name) ?? []
}

describe('the failed checks', () => {
  it('start with the machine that is the cause, and only count what follows from it', () => {
    expect(renderReport((observed, live) => stopEtcd('cp-2', observed, live))).toEqual([
      '✗ cp-2: etcd is not running (connection refused). The cluster works, but the next failure stops it.  Q5110',
      '    next: quorate up',
      '    also failed: control-plane/ready, balancer/backends; 9 checks could not run',
      'all results: quorate check -o wide',
    ])
  })

  it('name the lost majority of etcd as the cause on all control planes', () => {
    const lines = renderReport((observed, live) => {
      for (const name of ['cp-1', 'cp-2']) stopEtcd(name, observed, live)
      Object.assign(observed.apiServers[2] ?? {}, {
        ready: false,
        failed: ['etcd', 'poststarthook/a'],
      })
      observed.endpoint = { ready: false, error: 'connection reset' }

      observed.unseen = {
        nodes: 'no API server is ready',
        pods: 'no API server is ready',
        leases: 'no API server is ready',
      }
    })

    expect(lines.filter((line) => line.startsWith('✗'))).toEqual([
      expect.stringMatching(
        /^✗ cp-1: etcd .*; cp-2: etcd .*\. Without a majority of its members, etcd accepts no changes\. /,
      ),
      '✗ Endpoint unreachable: 10.99.0.10:6443: connection reset  Q5404',
    ])
  })

  it('on several machines are all reported', () => {
    const lines = renderReport((observed, live) => {
      stopEtcd('cp-2', observed, live)
      Object.assign(observed.apiServers[0] ?? {}, {
        ready: false,
        failed: ['poststarthook/a', 'poststarthook/b'],
      })
      Object.assign(observed.machines[5] ?? {}, { reachable: false, error: 'no route to host' })
    })

    expect(lines.filter((line) => line.startsWith('✗'))).toEqual([
      '✗ w-1: does not respond over SSH (no route to host)  Q5951',
      expect.stringContaining('cp-2: etcd is not running'),
      '✗ cp-1: API server is not ready (starting); cp-2: API server is not running (connection refused)  Q5201',
    ])
  })
})
