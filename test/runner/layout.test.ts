import { existsSync, readdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { isIn, testFiles } from '../../scripts/runner/projects.mjs'

it('a directory of test/ mirrors one of src/, unless CONTRIBUTING.md explains it', () => {
  const directories = new Set(
    testFiles()
      .map((file) => file.split('/').slice(1, -1)[0])
      .filter(Boolean),
  )

  expect([...directories].filter((name) => !existsSync(`src/${name}`))).toEqual([
    'bench',
    'conformance',
    'extended',
    'machines',
    'package',
    'releases',
    'runner',
  ])
})

it('a test on machines is in the directory of a topic', () => {
  const files = testFiles().filter((file) => isIn(file, ['test/machines']))

  expect(files.filter((file) => file.split('/').length !== 4)).toEqual([])
})

it('a helper is in a directory with the name support', () => {
  const programs = ['test/conformance', 'test/releases/record.ts']
  const helpers = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((name) => `test/${name}`)
    .filter((file) => /\.(ts|mjs)$/.test(file) && !/\.(test|types)\.ts$/.test(file))
    .filter((file) => !isIn(file, programs))

  expect(helpers.filter((file) => !file.includes('/support/'))).toEqual([])
})
