import { readdirSync } from 'node:fs'
import type { Setting } from './settings-lab.js'

const files = readdirSync(import.meta.dirname).filter((name) => name.endsWith('.setting.ts'))

/** What the files `*.setting.ts` of this directory export as `settings`. */
export const settings: Setting[] = (
  await Promise.all(files.sort().map((name) => import(`${import.meta.dirname}/${name}`)))
).flatMap((module) => module.settings)
