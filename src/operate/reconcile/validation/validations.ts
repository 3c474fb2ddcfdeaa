import { examineSecondVirtualIp } from '../../../features/dual-stack/operate.js'
import { examineEncryption } from '../../../features/encryption/operate/refusals.js'
import { examineHostedFiles } from '../../../features/hosted/operate/examine-files.js'
import { examineTakeover } from '../../../features/takeover/operate/examine.js'
import type { Problem } from '../../../model/problem.js'
import type { Context } from '../../change/context.js'
import type { PlanOptions } from '../../options.js'
import { examineEtcdVersion } from '../versions/etcd.js'
import { examineVersionChange } from '../versions/kubernetes.js'
import { examineLowerQuota } from './etcd-quota.js'
import { examineAddresses } from './free-addresses.js'
import { examineNewHosts, examineQueues } from './inspect-hosts.js'
import { examinePullPasswords } from './pull-passwords.js'
import { examineNames } from './removed-names.js'
import { askPrograms } from './validate-with-binaries.js'

/** Returns reasons against applying the file, and changes nothing. Unlike a guard, it may ask machines and programs. */
type Examination = (context: Context<PlanOptions>, dataLost: readonly string[]) => Problem[] | Promise<Problem[]>

const examinations = {
  takeover: examineTakeover,
  programs: askPrograms,
  lowerQuota: examineLowerQuota,
  hostedFiles: ({ target, baseline }) => examineHostedFiles(target.cluster, baseline.files[0]),
  versionChange: examineVersionChange,
  etcdVersion: examineEtcdVersion,
  newHosts: examineNewHosts,
  queues: examineQueues,
  addresses: examineAddresses,
  secondVirtualIp: examineSecondVirtualIp,
  names: examineNames,
  pullPasswords: ({ target, baseline }, dataLost) => examinePullPasswords(target.cluster, baseline.files[0], dataLost, target.fleet.isLab),
  encryption: examineEncryption,
} satisfies Record<string, Examination>

export type ExaminationName = keyof typeof examinations

export const allExaminations = Object.keys(examinations) as readonly ExaminationName[]

/** Runs examinations one after another, and returns all their refusals. `dataLost`: machines whose etcd data is permanently lost. */
export const runExaminations = async (
  names: readonly ExaminationName[],
  context: Context<PlanOptions>,
  dataLost: readonly string[] = [],
): Promise<Problem[]> => {
  const refusals: Problem[] = []
  for (const name of names) refusals.push(...(await examinations[name](context, dataLost)))
  return refusals
}
