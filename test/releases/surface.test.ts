import { expect, it } from 'vitest'
import { listSurface } from './support/surface.js'

// After a deliberate change, run this file with --update. If the manual has shown a name that is
// now gone, the changelog needs an upgrade step.
it('offers the names in surface.txt', async () => {
  const lines = await listSurface()
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('surface.txt')
})
