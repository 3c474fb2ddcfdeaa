import { it } from 'vitest'
import { testExampleInLab } from '../../support/plugins/in-a-lab.js'
import { ensurePlugin } from '../../support/plugins/plugins.js'

/** A script stands for flannel's CNI plugin; see test/support/plugins/make-images.sh. */
const { name, down } = await testExampleInLab(await ensurePlugin('flannel'))

it('is removed without a trace', () => down(name))
