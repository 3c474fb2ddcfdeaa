import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { main, stopAll } from './command.js'

/** The directory of one benchmark, with its cluster files, state and records. */
export interface Scratch {
  root: string
  /** Writes a cluster file for `work`, and removes its cluster when `work` has ended or failed. */
  withCluster<T>(text: string, work: (file: string) => Promise<T>): Promise<T>
}

/**
 * Runs `work` with a directory where every quorate process started from here keeps its state. At
 * the end, removes the directory and every cluster that still runs, even if `work` fails or the
 * benchmark is interrupted, because a remaining cluster would continue to use the computer.
 */
export const withScratch = async (
  title: string,
  work: (scratch: Scratch) => Promise<void>,
): Promise<void> => {
  const root = mkdtempSync(`/var/tmp/quorate-bench-${title}-`)
  process.env.QUORATE_STATE = join(root, 'state')

  const runningClusters = new Set<string>()

  const down = (name: string): void => {
    spawnSync(process.execPath, [main, 'down', name], { stdio: 'ignore' })
    runningClusters.delete(name)
  }

  const clean = (): void => {
    for (const name of runningClusters) down(name)
    rmSync(root, { recursive: true, force: true })
  }

  const onSignal = (): void => {
    void stopAll().finally(() => {
      clean()
      process.exit(130)
    })
  }

  process.once('SIGINT', onSignal).once('SIGTERM', onSignal)

  const withCluster: Scratch['withCluster'] = async (text, useCluster) => {
    const { name } = (parse(text) as { metadata: { name: string } }).metadata
    const file = join(root, `${name}.yaml`)
    writeFileSync(file, text)
    runningClusters.add(name)

    try {
      return await useCluster(file)
    } finally {
      down(name)
    }
  }

  try {
    await work({ root, withCluster })
  } finally {
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal)
    clean()
  }
}
