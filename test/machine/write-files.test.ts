import { describe, expect, it } from 'vitest'
import { packFiles } from '../../src/machine/write-files.js'

describe('encoded files', () => {
  it('have a header and an end mark that their content cannot imitate', () => {
    expect(packFiles([{ path: '/a b', content: '600 3 /x\nend\n', mode: 0o600 }]).toString()).toBe(
      '600 13 /a b\n600 3 /x\nend\nend\n',
    )
    expect(packFiles([]).toString()).toBe('end\n')
  })

  it('are rejected with an ambiguous or relative path', () => {
    for (const path of ['/a\n600 1 /b', 'a', '/a\r', '/a/', '/', '']) {
      expect(() => packFiles([{ path, content: '' }])).toThrow(/absolute path/)
    }
  })
})
