import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { editClusterFile } from '../../../src/operate/commands/edit-cluster-file.js'

const text = renderInitialClusterFile({
  name: 'prod',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})
let root = ''
let file = ''

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-edit-'))
  file = join(root, 'prod.yaml')
  writeFileSync(file, text)
})

afterEach(() => rmSync(root, { recursive: true, force: true }))

const edit = () => editClusterFile(file, (original) => `# by quorate\n${original}`)

it('a command does not overwrite what somebody wrote into the cluster file meanwhile', async () => {
  const { save } = await edit()
  const edited = `${text}# agreed with the network team\n`
  writeFileSync(file, edited)

  await expect(save()).rejects.toMatchObject({ problem: { code: 'Q4908' } })
  expect(readFileSync(file, 'utf8')).toBe(edited)
})

it('a change with several parts saves the cluster file once, so later edits stay', async () => {
  const { save } = await edit()
  await save()
  expect(readFileSync(file, 'utf8')).toBe(`# by quorate\n${text}`)

  writeFileSync(file, text)
  await save()
  expect(readFileSync(file, 'utf8')).toBe(text)
})

it('a cluster file keeps its symbolic link, its mode and, under sudo, its owner', async () => {
  const link = join(root, 'cluster.yaml')
  symlinkSync('prod.yaml', link)

  const isRoot = process.getuid?.() === 0
  if (isRoot) chownSync(file, 1234, 1234)
  chmodSync(file, 0o664)

  const { save } = await editClusterFile(link, (original) => `# by quorate\n${original}`)
  await save()

  expect(lstatSync(link).isSymbolicLink()).toBe(true)
  expect(readFileSync(file, 'utf8')).toBe(`# by quorate\n${text}`)
  expect(statSync(file).mode & 0o777).toBe(0o664)

  if (isRoot) expect(statSync(file)).toMatchObject({ uid: 1234, gid: 1234 })
})
