import type { Program, Rule } from './program.js'

/** The programs whose files doctor reads. */
export const programs: readonly Program[] = []

/** All rules, also those that need no file. */
export const rules: readonly Rule[] = [...programs.flatMap((program) => program.rules)]
