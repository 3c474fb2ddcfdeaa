import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runProcess } from '../machine/process.js'
import type { BinaryLocations, BundleBuildContext } from './binaries.js'
import { computeCacheKey } from './cache-key.js'
import { ensureHostPackages } from './host-packages.js'
import { withParentDeathSignal } from './parent-death-signal.js'

/**
 * Source of the pause binary: it keeps a pod's namespaces open, reaps orphaned processes, and exits
 * on SIGTERM. Every pod runs one; in C it needs a few kilobytes. As upstream, `-v` only prints the
 * version: before an upgrade, kubeadm runs it in a Job and waits for that to complete.
 */
const pauseSource = `#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
static void end(int signal) { (void)signal; _exit(0); }
static void reap(int signal) { (void)signal; while (waitpid(-1, 0, WNOHANG) > 0) {} }
int main(int count, char **words) {
  if (count > 1 && strcmp(words[1], "-v") == 0) return write(1, "pause\\n", 6) != 6;
  signal(SIGINT, end);
  signal(SIGTERM, end);
  signal(SIGCHLD, reap);
  for (;;) pause();
}
`

const pauseLabel = `pause-${computeCacheKey(pauseSource)}`

/** Compiles `dir`/pause. It is static, because its image contains nothing else. */
export const compilePause = async (
  dir: string,
  signal?: AbortSignal,
  compiler = 'gcc',
): Promise<void> => {
  const source = join(dir, 'pause.c')
  await writeFile(source, pauseSource)
  await runProcess(
    withParentDeathSignal([compiler, '-Os', '-static', '-s', '-o', join(dir, 'pause'), source]),
    {
      name: compiler,
      timeoutMs: 60_000,
      ...(signal ? { signal } : {}),
    },
  )
}

/**
 * Compiles the pause binary unless `labels` (the cache directory of each binary) has one from a
 * release. Returns the labels including pause.
 */
export const ensurePauseBinary = async (
  labels: BinaryLocations['labels'],
  { cache, emit, options }: Pick<BundleBuildContext, 'cache' | 'emit' | 'options'>,
): Promise<BinaryLocations['labels']> => {
  if (labels.has('pause')) return labels
  if (!cache.find(pauseLabel)) await ensureHostPackages(emit, 'pause', options.signal)
  await cache.produce(pauseLabel, (out) => compilePause(out, options.signal), options)
  return new Map([...labels, ['pause', pauseLabel]])
}
