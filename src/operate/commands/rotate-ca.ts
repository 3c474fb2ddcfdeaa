// `quorate certs rotate-ca` replaces CAs or the service account key in three phases: `trust`
// (accept old and new keys), `issue` (sign with the new ones) and `forget` (drop the old ones).
// Each phase is one round: a rolling `apply` across the machines.

import { createPublicKey, X509Certificate } from 'node:crypto'
import { pause } from '../../base/clock.js'
import { whileWaiting } from '../../base/waiting.js'
import { guestScript } from '../../machine/guest-script.js'
import type { CheckResult } from '../../model/check.js'
import { controlPlanes } from '../../model/cluster.js'
import type { ClientStats } from '../../model/event.js'
import { combineErrors, type Problem, problem, problemError } from '../../model/problem.js'
import {
  type CertificateFile,
  readCertificateFiles,
  readMountedCertificates,
} from '../../observe/certificate-files.js'
import { readCertificate } from '../../pki/cas.js'
import { getCaConstraints } from '../../pki/issue.js'
import {
  beginRotation,
  endRotation,
  enterPhase,
  listRemainingPhases,
  type Rotation,
  type RotationName,
  type RotationPhase,
  readUnfinishedRotation,
  rotationPhases,
} from '../../pki/rotation.js'
import { listApiAndEtcdMachines } from '../../plan/restore-phases.js'
import { asProblem } from '../../run/runner.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findTarget, withSession } from '../access/find-target.js'
import { requireRunning } from '../access/require-running.js'
import type { Session } from '../access/session.js'
import { listFailedChecks } from '../change/baseline.js'
import type { Command } from '../change/command.js'
import type { ChangeContext } from '../change/context.js'
import { runChange } from '../change/path.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { buildApplyCommand } from '../reconcile/apply.js'
import { planRounds } from '../reconcile/plan/plan-rounds.js'
import type { ApplyScope, KeyEdit, Round } from '../reconcile/plan/round.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { runRounds } from '../reconcile/run/run-rounds.js'
import { withoutOtherEdits } from '../reconcile/validation/other-edits.js'
import { runValidations } from '../reconcile/validation/validations.js'
import { findTokensSignedBy, type TokensInUse } from './service-account-tokens.js'

/** Maps the CA names that users type to their names in the PKI directory. */
const pkiNames = {
  kubernetes: 'ca',
  etcd: 'etcd/ca',
  'front-proxy': 'front-proxy-ca',
  'service-accounts': 'sa',
} as const satisfies Record<string, RotationName>

export type RotatableCa = keyof typeof pkiNames

export interface RotationPlan {
  cluster: string
  authorities: RotatableCa[]
  /** Whether it continues an interrupted rotation. */
  continues: boolean
}

export interface RotationResult {
  cluster: string
  authorities: RotatableCa[]
  ms: number
  clients: ClientStats[]
  checks: CheckResult[]
  /**
   * Tokens that the previous key signed. As long as there are any, the cluster accepts that key,
   * and another call is necessary.
   */
  tokensInUse?: TokensInUse
}

/**
 * Returns what a rotation would replace. Throws authorities-not-replaceable, etcd-is-external or
 * rotation-unfinished.
 */
export const planRotation = async (
  file: string | undefined,
  only: RotatableCa | undefined,
  options: CommandOptions,
): Promise<RotationPlan> => {
  const { cluster, state } = await withoutOtherEdits(await findTarget(file, options.emit), () => {})
  if (cluster.hosted) {
    throw problemError('authorities-not-replaceable', {
      cluster: cluster.name,
      reason: 'its API servers are pods of another cluster',
    })
  }

  if (cluster.etcd.external && only === 'etcd') {
    throw problemError('etcd-is-external', { cluster: cluster.name })
  }

  const rotation = await readUnfinishedRotation(state.pki)
  if (rotation) {
    const cas = (Object.keys(pkiNames) as RotatableCa[]).filter((name) => rotation[pkiNames[name]])
    if (only && cas.join() !== only) {
      throw problemError('rotation-unfinished', { names: cas.join(', ') })
    }
    return { cluster: cluster.name, authorities: cas, continues: true }
  }

  const includesKubernetesCa = only === undefined || only === 'kubernetes'
  const currentCa = includesKubernetesCa ? await readCertificate(state.pki) : undefined
  if (currentCa && (await getCaConstraints(currentCa)).authorities) {
    const reason =
      'its CA may not sign a successor (pathlen:0), so running pods would no longer accept the API servers'
    throw problemError('authorities-not-replaceable', { cluster: cluster.name, reason })
  }

  // The service account key is rotated separately, because pods need time to get new tokens.
  const defaultCAs: RotatableCa[] = cluster.etcd.external
    ? ['kubernetes', 'front-proxy']
    : ['kubernetes', 'etcd', 'front-proxy']
  return { cluster: cluster.name, authorities: only ? [only] : defaultCAs, continues: false }
}

/**
 * Refuses if there are nodes that quorate does not manage. They would keep the previous CA and lose
 * access.
 */
const validateNoUnmanagedNodes = async ({ cluster, connections }: Session): Promise<Problem[]> => {
  const nodes = await connections?.anyServer.request((client) => client.list('/api/v1/nodes'))
  const nodeNames = nodes?.items.map((node) => node.metadata.name) ?? []
  const unmanagedNodes = nodeNames.filter(
    (name) => !cluster.machines.some((machine) => machine.name === name),
  )
  if (unmanagedNodes.length === 0) return []

  const subject = unmanagedNodes.length === 1 ? 'this node' : 'these nodes'
  const reason = `${unmanagedNodes.join(', ')} would lose access, because the cluster file does not contain ${subject}`
  return [problem('authorities-not-replaceable', { cluster: cluster.name, reason })]
}

/**
 * Refuses if a static pod, often kube-vip, uses kubeadm's super-admin.conf. quorate does not
 * reissue that file, so the pod would lose access to the API.
 */
const validateSuperAdminUnused = async ({ cluster, fleet }: Session): Promise<Problem[]> => {
  const queries = controlPlanes(cluster).map(async ({ name }) => {
    const { stdout } = await fleet.machine(name).sh(guestScript('observe/super-admin.sh'))
    const manifests = stdout.trim().split('\n').join(', ')
    if (!manifests) return []

    const reason = `${manifests} on ${name} uses super-admin.conf, which would stop working. Change it to admin.conf first`
    return [problem('authorities-not-replaceable', { cluster: cluster.name, reason })]
  })

  return (await Promise.all(queries)).flat()
}

/**
 * Paths of the leaf certificates that an old CA has signed. CA certificates are ignored, because
 * the old CA may still come first in a machine's trust bundle.
 */
export const findSignedByOldCAs = (
  files: readonly CertificateFile[],
  rotation: Rotation,
): string[] => {
  const oldKeys = Object.values(rotation)
    .flat()
    .map((pem) => createPublicKey(pem))

  const isOldLeaf = ({ pem }: CertificateFile): boolean => {
    const certificate = new X509Certificate(pem)
    return !certificate.ca && oldKeys.some((key) => certificate.verify(key))
  }

  return files.filter(isOldLeaf).map(({ path }) => path)
}

/**
 * Throws former-authority-in-use if a component or a container on a machine still has a certificate that one of
 * the previous CAs signed.
 */
const requireNewCertificates = async (
  { cluster, fleet }: Session,
  rotation: Rotation,
): Promise<void> => {
  const queries = cluster.machines.map(async ({ name }) => {
    const certificates = [
      ...(await readCertificateFiles(fleet.machine(name))),
      ...(await readMountedCertificates(fleet.machine(name))),
    ]
    const oldPaths = findSignedByOldCAs(certificates, rotation)
    if (oldPaths.length === 0) return []

    return [
      problemError('former-authority-in-use', { files: oldPaths.join(', ') }, { machine: name }),
    ]
  })

  const problems = (await Promise.all(queries)).flat()
  if (problems.length > 0) throw combineErrors(problems)
}

/** client-go reloads its token every minute, so this covers two reloads. */
const tokenReloadMs = 120_000

/**
 * Checks that nothing needs the previous CAs any more. Returns the tokens that a previous key
 * signed, if there are any: some expire later, others the user must replace. Throws
 * former-authority-in-use.
 */
const checkOldKeyUsage = async (
  session: Session,
  rotation: Rotation,
): Promise<TokensInUse | undefined> => {
  await requireNewCertificates(session, rotation)
  if (!rotation.sa) return undefined

  const tokens = await findTokensSignedBy(session, rotation.sa)
  if (tokens.pods.length + tokens.secrets.length > 0) return tokens

  session.ctx.emit({
    type: 'note',
    level: 'info',
    text: 'waiting two minutes, until all clients have read their new tokens',
  })

  await whileWaiting(
    { waitsFor: 'all clients to read their new tokens', withinMs: tokenReloadMs },
    () => pause(tokenReloadMs, session.ctx.signal),
  )
  session.ctx.signal?.throwIfAborted()
  return undefined
}

const phaseTitles: Record<RotationPhase, string> = {
  trust: 'all machines accept the previous and the new keys',
  issue: 'the new keys sign everything',
  forget: 'the previous keys are no longer accepted',
}

/**
 * Replaces certificate authorities of a running cluster in the phases of pki/rotation.ts. Each
 * phase changes one machine after another and ends when all checks pass. After an interruption,
 * another call continues. `typedName` is the cluster name that the user typed. Throws
 * name-not-confirmed and cluster-unhealthy before any change, and the errors of `apply`.
 */
export const rotateCAs = async (
  file: string | undefined,
  only: RotatableCa | undefined,
  typedName: string | undefined,
  options: ApplyOptions,
): Promise<RotationResult> => {
  const startedMs = performance.now()
  const { authorities: cas, continues: isResuming } = await planRotation(file, only, options)
  const target = await withoutOtherEdits(await findTarget(file, options.emit), options.emit)
  const { cluster, state } = target
  await requireRunning(target, 'certs rotate-ca NAME')

  const validate = async ({ baseline, session: getSession }: ChangeContext): Promise<Problem[]> => {
    if (isResuming) {
      return baseline.absent.map((name) => asProblem(baseline.connectionErrors.get(name), name))
    }
    if (baseline.checks.length === 0 || listFailedChecks(baseline).length > 0) return []

    const session = await getSession()
    const nodeProblems = await validateNoUnmanagedNodes(session)
    if (!cas.includes('kubernetes')) return nodeProblems

    return [...nodeProblems, ...(await validateSuperAdminUnused(session))]
  }

  let tokensInUse: TokensInUse | undefined

  const areOldKeysUnused = async ({ options: lockedOptions }: ChangeContext): Promise<boolean> => {
    const rotation = (await readUnfinishedRotation(state.pki)) ?? {}
    tokensInUse = await withSession(
      createTarget(cluster, state.providerName),
      lockedOptions,
      (session) => checkOldKeyUsage(session, rotation),
    )

    return tokensInUse === undefined
  }

  const buildScope = (context: ChangeContext): Promise<ApplyScope> =>
    buildRotationScope(target, cas, () => areOldKeysUnused(context))

  const intent = {
    file,
    onlyKeys: true,
    needsHealth: !isResuming,
    confirmation: { typed: typedName },
  }

  const command: Command<ApplyResult, ApplyOptions> = {
    ...buildApplyCommand('certs rotate-ca', intent),
    validate: async (context) => [
      ...(await validate(context)),
      ...(await runValidations(['encryption'], context)),
    ],
    plan: async (context) => planRounds(context, await buildScope(context)),
    run: async (context, plan) => {
      const result = await runRounds(context, await buildScope(context), plan)
      if (!tokensInUse) await endRotation(state.pki)
      return result
    },
  }

  const { clients = [], checks } = await runChange(command, target, options)
  const ms = performance.now() - startedMs
  return {
    cluster: cluster.name,
    authorities: cas,
    ms,
    clients,
    checks,
    ...(tokensInUse ? { tokensInUse } : {}),
  }
}

/**
 * Plans one round for each remaining phase. The phase that an interrupted rotation has reached may
 * be incomplete on some machines, so it comes first.
 */
const buildRotationScope = async (
  { cluster, state }: Target,
  cas: readonly RotatableCa[],
  areOldKeysUnused: () => Promise<boolean>,
): Promise<ApplyScope> => {
  const interruptedRotation = await readUnfinishedRotation(state.pki)
  const remainingPhases = interruptedRotation
    ? await listRemainingPhases(state.pki, interruptedRotation)
    : rotationPhases
  const laterPhases = remainingPhases.filter((phase) => phase !== 'trust')
  const describePhase = (phase: RotationPhase): string =>
    `phase ${rotationPhases.indexOf(phase) + 1} of ${rotationPhases.length}: ${phaseTitles[phase]}`

  const buildKeyEdit =
    (phases: readonly RotationPhase[]): KeyEdit =>
    async (pki) => {
      const keyNames = cas.map((name) => pkiNames[name])
      const rotation = (await readUnfinishedRotation(pki)) ?? (await beginRotation(pki, keyNames))

      for (const phase of phases) await enterPhase(pki, rotation, phase, Date.now())
    }

  const keyRecipients = cas.includes('kubernetes')
    ? cluster.machines
    : listApiAndEtcdMachines(cluster)
  const laterRounds = laterPhases.map((phase): Round => {
    const round = {
      cluster,
      aim: describePhase(phase),
      measure: true,
      keyEdits: [buildKeyEdit([phase])],
      keyRecipients,
    }

    return phase === 'forget' ? { ...round, isDue: areOldKeysUnused } : round
  })

  const firstRoundPhases = rotationPhases.filter(
    (phase) => !laterPhases.some((other) => other === phase),
  )
  return {
    edit: buildKeyEdit(firstRoundPhases),
    aim: remainingPhases.includes('trust')
      ? describePhase('trust')
      : 'completes the phase that was interrupted',
    measure: true,
    extraRounds: laterRounds,
  }
}
