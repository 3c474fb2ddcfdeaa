const registerCount = 8
/**
 * After this many updates, a register is replaced by a new one, so that checking a single key does
 * not take too long.
 */
const updatesOfOneRegister = 300

/** A ConfigMap that is updated with compare-and-swap. */
export interface Register {
  name: string
  updates: number
  /**
   * Revision for the next compare-and-swap. `absent` = must be created; `unsure` = must be read
   * first.
   */
  at: number | 'absent' | 'unsure' | 'creating'
}

export const newRegisters = (set: string): Register[] =>
  Array.from({ length: registerCount }, (_, i) => ({
    name: `${set}-r${i}-0`,
    updates: 0,
    at: 'absent',
  }))

/** Call this after each successful update. */
export const countUpdate = (register: Register): void => {
  if (++register.updates < updatesOfOneRegister) return

  const [, head = register.name, generation = '0'] = /^(.*)-(\d+)$/.exec(register.name) ?? []
  register.name = `${head}-${Number(generation) + 1}`
  register.at = 'absent'
  register.updates = 0
}
