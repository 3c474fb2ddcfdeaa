import { it } from 'vitest'
import { testExampleInLab } from '../plugins/in-a-lab.js'
import { ensurePlugin } from '../plugins/plugins.js'

/** A script stands for flannel's CNI plugin; see test/plugins/make-images.sh. */
const { name, down } = await testExampleInLab(await ensurePlugin('flannel'))

it('is removed without a trace', () => down(name))
