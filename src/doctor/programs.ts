import { haproxy } from './haproxy/program.js'
import { keepalived } from './keepalived/program.js'
import { nginx } from './nginx/program.js'
import type { Program, Rule } from './program.js'

/** The programs whose files doctor reads. */
export const programs: readonly Program[] = [haproxy, nginx, keepalived]

/** All rules, also those that need no file. */
export const rules: readonly Rule[] = [...programs.flatMap((program) => program.rules)]
