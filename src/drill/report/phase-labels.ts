const phaseLabels: Readonly<Record<string, string>> = {
  prepare: 'preparing the revert timer',
  baseline: 'measuring before',
  break: 'injecting the fault',
  hold: 'fault active',
  undo: 'reverting the fault',
  settle: 'measuring after',
  redundancy: 'waiting for recovery',
}

/** Returns the progress label for a fault phase, or the phase id if it has none. */
export const getFaultPhaseLabel = (phase: string): string => phaseLabels[phase] ?? phase
