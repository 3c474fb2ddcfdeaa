import type { OutageBudget } from '../config/budget.js'

export type { StageTime } from '../operate/change/stages.js'
export type { ApplyResult } from '../operate/commands/apply.js'
export type { MachineChange } from '../operate/commands/edit-machines.js'
export type { MachineRow } from '../operate/commands/machines.js'
export type { ApplyOptions, CommandOptions } from '../operate/options.js'
export type BudgetRow = OutageBudget

/** The commands as functions. Without a file, they use the built-in cluster `demo`. */
export type Operations = typeof import('../operate/index.js')
