import { createPublicKey, X509Certificate } from 'node:crypto'
import { pause } from '../../base/clock.js'
import { guestScript } from '../../machine/guest-script.js'
import type { CheckResult } from '../../model/check.js'
import { controlPlanes } from '../../model/cluster.js'
import type { ClientFigures } from '../../model/event.js'
import { type Problem, problem, problemError } from '../../model/problem.js'
import { type CertificateFile, certificateFilesOn } from '../../observe/certificate-files.js'
import { readCertificate } from '../../pki/authorities.js'
import { limitsOf } from '../../pki/issue.js'
import {
  beginRotation,
  endRotation,
  enterPhase,
  phasesLeft,
  type Rotation,
  type RotationName,
  type RotationPhase,
  rotationPhases,
  unfinishedRotation,
} from '../../pki/rotation.js'
import { serving } from '../../plan/restore-phases.js'
import { asProblem } from '../../run/runner.js'
import { type Target, targetOf } from '../access/place.js'
import { requireRunning } from '../access/running.js'
import type { Session } from '../access/session.js'
import { findTarget, withSession } from '../access/target.js'
import { failuresOf } from '../change/baseline.js'
import type { Command } from '../change/command.js'
import type { Context } from '../change/context.js'
import { change } from '../change/path.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { applying } from '../reconcile/apply.js'
import { planRounds } from '../reconcile/plan/plan-rounds.js'
import type { KeyEdit, Round, Scope } from '../reconcile/plan/round.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { runRounds } from '../reconcile/run/run-rounds.js'
import { withoutOtherEdits } from '../reconcile/validation/other-edits.js'
import { runValidations } from '../reconcile/validation/validations.js'
import { type TokensInUse, tokensSignedBy } from './service-account-tokens.js'

/** CAs as users name them. */
const names = {
  kubernetes: 'ca',
  etcd: 'etcd/ca',
  'front-proxy': 'front-proxy-ca',
  'service-accounts': 'sa',
} as const satisfies Record<string, RotationName>

export type Replaceable = keyof typeof names

export interface RotationPlan {
  cluster: string
  authorities: Replaceable[]
  /** Whether it continues an interrupted rotation. */
  continues: boolean
}

export interface Rotated {
  cluster: string
  authorities: Replaceable[]
  ms: number
  clients: ClientFigures[]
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
  only: Replaceable | undefined,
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

  const open = await unfinishedRotation(state.pki)
  if (open) {
    const authorities = (Object.keys(names) as Replaceable[]).filter((name) => open[names[name]])
    if (only && authorities.join() !== only) {
      throw problemError('rotation-unfinished', { names: authorities.join(', ') })
    }
    return { cluster: cluster.name, authorities, continues: true }
  }

  const current =
    (only ?? 'kubernetes') === 'kubernetes' ? await readCertificate(state.pki) : undefined
  if (current && (await limitsOf(current)).authorities) {
    const reason =
      'its CA may not sign a successor (pathlen:0), so running pods would no longer accept the API servers'
    throw problemError('authorities-not-replaceable', { cluster: cluster.name, reason })
  }

  // Pods need some time to get tokens of a new key, so that is a change of its own.
  const all: Replaceable[] = cluster.etcd.external
    ? ['kubernetes', 'front-proxy']
    : ['kubernetes', 'etcd', 'front-proxy']
  return { cluster: cluster.name, authorities: only ? [only] : all, continues: false }
}

/** Nodes that quorate does not manage would keep the previous CA and lose access. */
const unknownNodes = async ({ cluster, connections }: Session): Promise<Problem[]> => {
  const nodes = await connections?.anyServer.ask((client) => client.list('/api/v1/nodes'))
  const unknown =
    nodes?.items
      .map((item) => item.metadata.name)
      .filter((name) => !cluster.machines.some((machine) => machine.name === name)) ?? []
  if (unknown.length === 0) return []

  const reason = `${unknown.join(', ')} would lose access, because the cluster file does not contain ${unknown.length === 1 ? 'this node' : 'these nodes'}`
  return [problem('authorities-not-replaceable', { cluster: cluster.name, reason })]
}

/**
 * quorate does not issue kubeadm's super-admin.conf again, so a static pod that uses it would lose
 * the API. That is often kube-vip.
 */
const usersOfSuperAdmin = async ({ cluster, fleet }: Session): Promise<Problem[]> => {
  const found = controlPlanes(cluster).map(async ({ name }) => {
    const { stdout } = await fleet.machine(name).sh(guestScript('observe/super-admin.sh'))
    const manifests = stdout.trim().split('\n').join(', ')
    const reason = `${manifests} on ${name} uses super-admin.conf, which would stop working. Change it to admin.conf first`
    return manifests
      ? [problem('authorities-not-replaceable', { cluster: cluster.name, reason })]
      : []
  })

  return (await Promise.all(found)).flat()
}

/**
 * Paths of the certificates that one of the previous CAs signed. Its own certificate may be the
 * first of those that a machine trusts.
 */
export const signedByPrevious = (
  files: readonly CertificateFile[],
  rotation: Rotation,
): string[] => {
  const keys = Object.values(rotation).flatMap((previous) =>
    previous.map((one) => createPublicKey(one)),
  )
  return files.flatMap(({ path, pem }) => {
    const certificate = new X509Certificate(pem)
    return !certificate.ca && keys.some((key) => certificate.verify(key)) ? [path] : []
  })
}

/**
 * Throws former-authority-in-use if a program on a machine still has a certificate that one of the
 * previous CAs signed.
 */
const requireNewCertificates = async (
  { cluster, fleet }: Session,
  rotation: Rotation,
): Promise<void> => {
  const found = cluster.machines.map(async ({ name }) => {
    const previous = signedByPrevious(await certificateFilesOn(fleet.machine(name)), rotation)
    return previous.length === 0
      ? []
      : [problemError('former-authority-in-use', { files: previous.join(', ') }, { machine: name })]
  })

  const problems = (await Promise.all(found)).flat()
  if (problems.length > 0) throw new AggregateError(problems)
}

/** Programs read their token again every minute (client-go). */
const tokenReadMs = 120_000

/**
 * Checks that nothing needs the previous CAs any more. Returns the tokens that a previous key
 * signed, if there are any: some expire later, others the user must replace. Throws
 * former-authority-in-use.
 */
const requireUnused = async (
  session: Session,
  rotation: Rotation,
): Promise<TokensInUse | undefined> => {
  await requireNewCertificates(session, rotation)
  if (!rotation.sa) return undefined

  const found = await tokensSignedBy(session, rotation.sa)
  if (found.pods.length + found.secrets.length > 0) return found

  session.ctx.emit({
    type: 'note',
    level: 'info',
    text: 'waits two minutes, until all programs have read their new tokens',
  })

  await pause(tokenReadMs, session.ctx.signal)
  session.ctx.signal?.throwIfAborted()
  return undefined
}

const titles: Record<RotationPhase, string> = {
  trust: 'all machines accept the previous and the new keys',
  issue: 'the new keys sign everything',
  forget: 'the previous keys are no longer accepted',
}

/**
 * Replaces certificate authorities of a running cluster in the phases of pki/rotation.ts. Each
 * phase changes one machine after another and ends when all checks pass. After an interruption,
 * another call continues. `confirmed` is the name that the user typed. Throws name-not-confirmed
 * and cluster-unhealthy before any change, and the errors of `apply`.
 */
export const rotateCAs = async (
  file: string | undefined,
  only: Replaceable | undefined,
  confirmed: string | undefined,
  options: ApplyOptions,
): Promise<Rotated> => {
  const startedMs = performance.now()
  const { authorities, continues } = await planRotation(file, only, options)
  const target = await withoutOtherEdits(await findTarget(file, options.emit), options.emit)
  const { cluster, state } = target
  await requireRunning(target, 'certs rotate-ca NAME')

  const validate = async ({ baseline, session }: Context): Promise<Problem[]> => {
    if (continues) {
      return baseline.absent.map((name) => asProblem(baseline.unanswered.get(name), name))
    }
    if (baseline.checks.length === 0 || failuresOf(baseline).length > 0) return []

    const open = await session()
    return [
      ...(await unknownNodes(open)),
      ...(authorities.includes('kubernetes') ? await usersOfSuperAdmin(open) : []),
    ]
  }

  let tokensInUse: TokensInUse | undefined

  const isUnused = async ({ options: locked }: Context): Promise<boolean> => {
    const rotation = (await unfinishedRotation(state.pki)) ?? {}
    tokensInUse = await withSession(targetOf(cluster, state.place), locked, (session) =>
      requireUnused(session, rotation),
    )

    return tokensInUse === undefined
  }

  const scopeIn = (context: Context): Promise<Scope> =>
    scopeOfRotation(target, authorities, () => isUnused(context))

  const intent = {
    file,
    onlyKeys: true,
    needsHealth: !continues,
    confirmation: { typed: confirmed },
  }

  const command: Command<ApplyResult, ApplyOptions> = {
    ...applying('certs rotate-ca', intent),
    validate: async (context) => [
      ...(await validate(context)),
      ...(await runValidations(['encryption'], context)),
    ],
    plan: async (context) => planRounds(context, await scopeIn(context)),
    run: async (context, plan) => {
      const result = await runRounds(context, await scopeIn(context), plan)
      if (!tokensInUse) await endRotation(state.pki)
      return result
    },
  }

  const { clients = [], checks } = await change(command, target, options)
  const ms = performance.now() - startedMs
  return {
    cluster: cluster.name,
    authorities,
    ms,
    clients,
    checks,
    ...(tokensInUse ? { tokensInUse } : {}),
  }
}

/**
 * A round for each phase that is left. The phase that an interrupted rotation has reached may not
 * be complete on all machines, so it comes first.
 */
const scopeOfRotation = async (
  { cluster, state }: Target,
  cas: readonly Replaceable[],
  isUnused: () => Promise<boolean>,
): Promise<Scope> => {
  const begun = await unfinishedRotation(state.pki)
  const left = begun ? await phasesLeft(state.pki, begun) : rotationPhases
  const later = left.filter((phase) => phase !== 'trust')
  const aimOf = (phase: RotationPhase): string =>
    `phase ${rotationPhases.indexOf(phase) + 1} of ${rotationPhases.length}: ${titles[phase]}`

  const entering =
    (phases: readonly RotationPhase[]): KeyEdit =>
    async (pki) => {
      const rotation =
        (await unfinishedRotation(pki)) ??
        (await beginRotation(
          pki,
          cas.map((name) => names[name]),
        ))

      for (const phase of phases) await enterPhase(pki, rotation, phase, Date.now())
    }

  const getsKeys = cas.includes('kubernetes') ? cluster.machines : serving(cluster)
  const further = later.map((phase): Round => {
    const round = {
      cluster,
      aim: aimOf(phase),
      measure: true,
      keyEdits: [entering([phase])],
      getsKeys,
    }

    return phase === 'forget' ? { ...round, isDue: isUnused } : round
  })

  return {
    edit: entering(rotationPhases.filter((phase) => phase === 'trust' || !left.includes(phase))),
    aim: left.includes('trust') ? aimOf('trust') : 'completes the phase that was interrupted',
    measure: true,
    further,
  }
}
