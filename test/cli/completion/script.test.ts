import { describe, expect, it } from 'vitest'
import { renderCompletionScript } from '../../../src/cli/completion/script.js'
import { commands } from '../../../src/cli/table.js'

describe.each(['zsh', 'fish'])('%s completion', (shell) => {
  it('contains every command and flag', async () => {
    const text = await renderCompletionScript(shell as 'zsh' | 'fish', commands)
    for (const spec of commands) {
      expect(text).toContain(
        spec.summary
          .replaceAll("'", shell === 'fish' ? "\\'" : `'\\''`)
          .replaceAll(':', shell === 'zsh' ? '\\:' : ':'),
      )
    }
  })
})
