import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import '../support/compile.js'

const printError = (imports: string, call: string): string =>
  execFileSync(
    process.execPath,
    ['--input-type=module', '-e', `${imports}; await ${call}.catch((e) => console.log(e.message))`],
    { encoding: 'utf8' },
  )

it('the errors of the library are sentences', () => {
  expect(printError("import { load } from 'quorate'", "load('absent.yaml')")).toMatch(
    /^Q\d{4}: cannot read absent\.yaml: there is no such file\n$/,
  )
  expect(printError("import { readRun } from 'quorate/history'", "readRun('absent')")).toMatch(
    /^Q\d{4}: [^{}()]*absent[^{}]*\n$/,
  )
})
