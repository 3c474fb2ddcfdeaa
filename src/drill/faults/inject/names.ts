/**
 * Names of everything that a fault leaves on a machine. `quorate heal` finds leftovers by these
 * names.
 */

/** The format of the id that distinguishes faults that are open at the same time. */
export const faultIdPattern = /^[a-z0-9][a-z0-9-]{0,40}$/

/** Each fault has a directory here. It is on disk, so that it survives a power loss. */
export const faultsDir = '/var/lib/quorate/drill'
export const getFaultDir = (id: string): string => `${faultsDir}/${id}`

/** Prefix of the systemd timers that revert faults. */
export const unitPrefix = 'quorate-undo-'
export const getUndoUnit = (id: string): string => `${unitPrefix}${id}`
/**
 * The timer during the preparation. It is stopped only after the timer of the fault itself has
 * started.
 */
export const getPreparationUndoUnit = (id: string): string => `${getUndoUnit(id)}-prepare`

/** Prefix of the nftables tables of faults. */
export const tablePrefix = 'quorate_fault_'
export const getFaultTableName = (id: string): string => `${tablePrefix}${id.replaceAll('-', '_')}`
