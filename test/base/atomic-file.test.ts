import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import {
  createFile,
  fillFile,
  generateTempPath,
  removeAbandonedTempFiles,
  replaceFile,
} from '../../src/base/atomic-file.js'
import { killChildProcess } from '../support/kill-child.js'

const directory = mkdtempSync(join(tmpdir(), 'quorate-atomic-'))
const path = join(directory, 'state.json')
const readContent = (): string => readFileSync(path, 'utf8')

afterAll(() => rmSync(directory, { recursive: true, force: true }))

beforeEach(() => {
  for (const name of readdirSync(directory)) rmSync(join(directory, name))
})

describe('a replaced file', () => {
  it('has the new content and mode, and leaves no temporary file', async () => {
    await replaceFile(path, 'one')
    await replaceFile(path, 'two', { durable: false })

    expect(readContent()).toBe('two')
    expect(statSync(path).mode & 0o777).toBe(0o600)

    await replaceFile(path, 'three', { mode: 0o644 })
    expect(statSync(path).mode & 0o777).toBe(0o644)
    expect(readdirSync(directory)).toEqual(['state.json'])
  })

  it('keeps its old content if writing fails', async () => {
    writeFileSync(path, 'old')
    const fill = fillFile(path, async (file) => {
      await file.write('ne')
      throw new Error('the disk is full')
    })

    await expect(fill).rejects.toThrow('the disk is full')
    expect(readContent()).toBe('old')
    expect(readdirSync(directory)).toEqual(['state.json'])
  })

  it('keeps its old content if the process is killed while writing', async () => {
    writeFileSync(path, 'old')
    const script = `
      const { fillFile } = await import(${JSON.stringify(join(import.meta.dirname, '../../dist/base/atomic-file.js'))})
      setInterval(() => {}, 1000)
      await fillFile(${JSON.stringify(path)}, async (file) => {
        await file.write('ne')
        console.log('half')
        await new Promise(() => {})
      })`

    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(child.stdout, 'data')
    await killChildProcess(child)

    expect(readContent()).toBe('old')

    const activeTempFile = generateTempPath(path)
    writeFileSync(activeTempFile, 'of this process')
    expect(readdirSync(directory)).toHaveLength(3)

    await removeAbandonedTempFiles(path)
    expect(readdirSync(directory).sort()).toEqual(['state.json', basename(activeTempFile)])

    rmSync(activeTempFile)
    await replaceFile(path, 'new')
    expect(readContent()).toBe('new')
  })

  it('has the complete content of one writer if many write at once', async () => {
    const texts = Array.from({ length: 20 }, (_, i) => String(i).repeat(1000))
    await Promise.all(texts.map((text) => replaceFile(path, text)))

    expect(texts).toContain(readContent())
    expect(readdirSync(directory)).toEqual(['state.json'])
  })
})

it('is created by exactly one of several processes', async () => {
  const created = await Promise.all(['a', 'b', 'c'].map((text) => createFile(path, text)))

  expect(created.filter(Boolean)).toHaveLength(1)
  expect(readContent()).toBe(['a', 'b', 'c'][created.indexOf(true)])
  expect(readdirSync(directory)).toEqual(['state.json'])
})
