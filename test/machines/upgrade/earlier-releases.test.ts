import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { getComponentImage } from '../../../src/bundle/pins.js'
import { getUnrecordedVersions } from '../../../src/config/component-versions.js'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { getJournalPath } from '../../../src/operate/state/state.js'
import { createTestImage } from '../../image/support/images.js'
import { compileRelease, hasCommit } from '../../releases/support/compile.js'
import { readRecordedEvents } from '../../releases/support/fixtures.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { startWriter } from '../../support/lab/writer.js'

const heldVersions = getUnrecordedVersions('3.6')
const name = 't-released'
const lab = clusters(name)

/** Returns a function that runs the release. */
const buildRelease = (release: string): ((...args: string[]) => unknown) => {
  const main = compileRelease(release, lab.cwd)
  const env = { ...process.env, QUORATE_STATE: lab.state }
  return (...args) => execFileSync(process.execPath, [main, ...args], { env })
}

const releasesWithoutFastFailover = ['91f987d', 'feb05c69', '18df0d12']

it.for([...releasesWithoutFastFailover, 'e59cc6d6', '2d20957a'])(
  'a running lab of %s is taken over without a failed request',
  async (release, { skip }) => {
    skip(!hasCommit(release))
    const options = { name, controlPlanes: 3, workers: 1, balancers: 0, zones: 3 }
    const text = renderInitialClusterFile(options).replace(/(kubernetesVersion: )\S+/, '$1v1.37.3')
    const file = lab.write(
      name,
      releasesWithoutFastFailover.includes(release) ? text.replace('fastFailover: true', '') : text,
    )

    buildRelease(release)('up', file, '--source', 'modules')
    await lab.ok(['bundle', 'build', '--source', 'modules'])

    const readBinaryInodes = () => lab.ssh(file, 'w-1', 'stat -c %i /usr/local/bin/*')
    const inodesBefore = await readBinaryInodes()
    const writer = await startWriter(lab, file, '10.99.0.10')
    await lab.upTwice(file)

    await expect
      .poll(async () => Number(await lab.ssh(file, 'w-1', 'cat written-*/lines | wc -l')))
      .toBeGreaterThan(20)
    expect((await writer.stop()).filter((line) => line.startsWith('failed'))).toEqual([])

    const { out } = await lab.kubectl(
      file,
      '-n',
      'kube-system',
      'get',
      'pods',
      '-o',
      'jsonpath={.items[*].spec.containers[*].image}',
    )

    expect(out.split(' ').filter((image) => image.includes('/etcd:'))).toEqual(
      Array(3).fill(getComponentImage('etcd', heldVersions.etcd).reference),
    )
    expect(out.split(' ')).toContain(getComponentImage('coredns', heldVersions.coredns).reference)
    expect(await readBinaryInodes()).toBe(inodesBefore)

    await lab.down(name)
  },
)

it.skipIf(!hasCommit('feb05c69'))(
  'a hardened lab of feb05c69 keeps its Secrets, edits and images, and loses objects that are removed from its manifest',
  async () => {
    const release = buildRelease('feb05c69')
    const object = (kind: string, name: string, rest: object = {}): string =>
      JSON.stringify({ apiVersion: 'v1', kind, metadata: { name, namespace: 'default' }, ...rest })

    const keptObjects = [
      object('ConfigMap', 'settings', { data: { colour: 'blue' } }),
      object('Secret', 'login', { stringData: { word: 'sesame' } }),
    ]
    const writeManifest = (objects: readonly string[]): string =>
      lab.write('objects', objects.join('\n---\n'))

    const file = lab.file(name, {
      security: { profile: 'hardened' },
      metrics: { enabled: true },
      addons: { manifests: [writeManifest([...keptObjects, object('ConfigMap', 'leaving')])] },
      machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker'])],
    })

    // Otherwise the steps of its first run depend on what the cache has.
    release('bundle', 'build', '--source', 'modules')
    release('up', file, '--source', 'modules')
    release(
      'image',
      'load',
      '--file',
      file,
      '--name',
      'example.com/app:1',
      createTestImage(lab.cwd).archive,
    )

    await lab.ssh(file, 'cp-1', "echo '# by hand' >> /etc/haproxy/haproxy.cfg")
    await lab.kubectl(file, 'patch', 'configmap', 'settings', '-p', '{"data":{"colour":"red"}}')

    const hashKeys = () =>
      lab.ssh(
        file,
        'cp-1',
        'cd /etc/kubernetes; sha256sum encryption-keys.json pki/*.key pki/etcd/*.key',
      )

    const before = await hashKeys()
    writeManifest(keptObjects)
    await lab.upTwice(file)
    const get = async (...args: string[]): Promise<string> =>
      (await lab.kubectl(file, 'get', ...args)).out

    expect(atob(await get('secret', 'login', '-o', 'jsonpath={.data.word}'))).toBe('sesame')
    expect(await get('configmap', 'settings', '-o', 'jsonpath={.data.colour}')).toBe('red')
    expect(await get('configmap', 'leaving', '--ignore-not-found')).toBe('')
    expect(await lab.ssh(file, 'cp-1', 'tail -n 1 /etc/haproxy/haproxy.cfg')).toBe('# by hand\n')
    expect(await lab.ssh(file, 'cp-1', 'ctr -n k8s.io images list -q')).toContain(
      'example.com/app:1',
    )
    expect(await hashKeys()).toBe(before)

    const events = readRecordedEvents(getJournalPath(name, 'lab', lab.state))
    const upRuns = events
      .filter(({ verb, type }) => type === 'run.started' && verb === 'up')
      .map(({ run }) => run)

    // The journal also has the runs of the tests before.
    const [firstRun, ...laterRuns] = upRuns.slice(-3)
    const listSteps = (runs: readonly string[]): string[] =>
      events.flatMap(({ run, step }) => (step && runs.includes(run) ? [step] : []))

    expect(listSteps([firstRun])).toContain('control-plane/start/cp-1')
    expect(listSteps([firstRun]).filter((step) => !listSteps(laterRuns).includes(step))).toEqual([])

    await lab.down(name)
  },
)
