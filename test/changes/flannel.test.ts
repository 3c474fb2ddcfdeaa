import { it } from 'vitest'
import { exampleInLab } from '../plugins/in-a-lab.js'
import { pluginOf } from '../plugins/plugins.js'

/** A script stands for flannel's CNI plugin; see test/plugins/make-images.sh. */
const { name, down } = await exampleInLab(await pluginOf('flannel'))

it('is removed without a trace', () => down(name))
