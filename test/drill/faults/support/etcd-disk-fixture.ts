import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { renderFaultFiles } from '../../../../src/drill/faults/inject/fault-files.js'
import { storageFaults } from '../../../../src/drill/faults/table/storage.js'
import { runProcess } from '../../../../src/machine/process.js'
import { etcdMachines } from '../../../../src/model/cluster.js'
import { example } from './examples.js'

const cluster = example('stacked')
export let dir = ''

export const createDiskImage = async (keepFreePercent: number): Promise<string> => {
  const variables = `image=${dir}/image data_dir=${dir}/data room_mib=8`
  const script = `keep_free_percent=${keepFreePercent}; . ./etcd-disk.sh; ${variables}; make_image`
  const { exit, stderr } = await runProcess(['env', '-C', dir, 'sh', '-c', script], {
    allowFailure: true,
    timeoutMs: 20_000,
  })

  return `${exit} ${stderr}`.trim()
}

export const useFaultDirectory = (): void => {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'quorate-etcd-disk-'))
    const [machine] = etcdMachines(cluster)
    const spec = storageFaults.find((fault) => fault.id === 'etcd-disk-full')
    if (!machine || !spec) throw new Error('no member or no fault')

    const { files } = renderFaultFiles(spec.title, spec.mechanism, {
      cluster,
      machine,
      victims: [machine],
      id: 'x',
    })

    for (const { path, content } of files) writeFileSync(join(dir, basename(path)), content)
    mkdirSync(join(dir, 'data'))
    writeFileSync(join(dir, 'data', 'db'), Buffer.alloc(3 * 1024 ** 2, 1))
  })

  afterEach(() => rmSync(dir, { recursive: true, force: true }))
}
