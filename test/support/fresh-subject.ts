import { hintContext } from '../../src/model/hint-context.js'

// Unit tests share their modules. The cluster of an earlier file would change the hints that
// this one sees.
hintContext.place = undefined
hintContext.file = undefined
