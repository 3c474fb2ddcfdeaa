const phases: Readonly<Record<string, string>> = {
  prepare: 'preparing the revert timer',
  baseline: 'measuring before',
  break: 'injecting the fault',
  hold: 'fault active',
  undo: 'reverting the fault',
  settle: 'measuring after',
  redundancy: 'waiting for recovery',
}

/** Short name of a phase of a fault. */
export const phaseWords = (phase: string): string => phases[phase] ?? phase
