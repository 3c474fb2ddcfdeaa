import { availableParallelism, userInfo } from 'node:os'
import { defineConfig } from 'vitest/config'

/** Tests of real programs of the bundle: etcd, an API server, haproxy, kubeadm. */
const real = ['test/**/*.real.test.ts', 'test/real/**/*.test.ts']

/** Tests that measure milliseconds. They run alone, because other load would delay them. */
const timed = ['test/**/*.timed.test.ts']

/** A shared computer for continuous integration can stop for a moment. */
const testTimeout = process.env.CI ? 90_000 : 30_000

/** Four files at a time: most of the time they wait for a fault to be detected or for a lease to expire. */
const fourAtOnce = { maxWorkers: 4, sequence: { groupOrder: 1 } }

/** Folders whose tests create machines. */
const machineFolders = ['lab', 'changes', 'vm', 'vm-drill', 'years']

/** Virtual machines without hardware support are many times slower. */
const limitMsOf = (folder: string): number => (folder.startsWith('vm') ? 7_200_000 : 600_000)

/** They run the compiled program. Only one cluster at a time, because two would delay each other on a small computer. */
const onMachines = (name: string) => ({
  test: {
    name,
    include: [`test/${name}/**/*.test.ts`],
    setupFiles: 'test/compile.ts',
    testTimeout: limitMsOf(name),
    hookTimeout: limitMsOf(name),
    fileParallelism: false,
  },
})

/** `unit` and `timed` need only Node, `real` the bundle. The others create machines. */
export default defineConfig({
  test: {
    // Keeps compiled modules for the next run. Each user has their own folder, because others could not write to that of root.
    experimental: { fsModuleCache: true, fsModuleCachePath: `.quorate/modules-${userInfo().uid}` },
    // Most of the time, a test waits: for a process, a timer or a deadline.
    maxWorkers: 3 * availableParallelism(),
    projects: [
      {
        test: {
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: [...real, ...timed, ...machineFolders.map((name) => `test/${name}/**`)],
          // Files share their modules, which saves a third of the processor time. So a test must not replace a module (vi.mock) or keep a change of one.
          isolate: false,
          testTimeout,
        },
      },
      { test: { name: 'timed', include: timed, testTimeout: 30_000, fileParallelism: false } },
      {
        test: {
          name: 'real',
          include: real,
          setupFiles: 'test/compile.ts',
          testTimeout: 120_000,
          hookTimeout: 120_000,
          ...fourAtOnce,
        },
      },
      ...machineFolders.map(onMachines),
    ],
  },
})
