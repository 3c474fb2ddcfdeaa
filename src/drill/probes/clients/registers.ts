const registerCount = 8
/**
 * After this many updates, a register is replaced by a new one, so that checking a single key does
 * not take too long.
 */
const maxUpdatesPerRegister = 300

/** A ConfigMap that is updated with compare-and-swap. */
export interface Register {
  name: string
  updates: number
  /**
   * Revision for the next compare-and-swap. `absent` = must be created; `unsure` = must be read
   * first.
   */
  revision: number | 'absent' | 'unsure' | 'creating'
}

export const createRegisters = (set: string): Register[] =>
  Array.from({ length: registerCount }, (_, i) => ({
    name: `${set}-r${i}-0`,
    updates: 0,
    revision: 'absent',
  }))

/** Counts a successful update. At the limit, switches the register to a new ConfigMap name. */
export const countUpdate = (register: Register): void => {
  if (++register.updates < maxUpdatesPerRegister) return

  const [, baseName = register.name, generation = '0'] = /^(.*)-(\d+)$/.exec(register.name) ?? []
  register.name = `${baseName}-${Number(generation) + 1}`
  register.revision = 'absent'
  register.updates = 0
}
