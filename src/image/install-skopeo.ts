import { isInPath } from '../base/in-path.js'
import { ensureHostPackages } from '../bundle/host-packages.js'
import type { Emit } from '../model/event.js'

/**
 * Installs skopeo unless it is in $PATH, for example from another package manager. Throws
 * host-package-missing.
 */
export const ensureSkopeo = async (emit: Emit): Promise<void> => {
  if (!isInPath('skopeo')) await ensureHostPackages(emit, 'images')
}
