import { subject } from '../src/model/subject.js'

// Unit tests share their modules. The cluster of an earlier file would change the remedies that
// this one sees.
subject.place = undefined
subject.file = undefined
