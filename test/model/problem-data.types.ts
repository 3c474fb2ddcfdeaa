// `npm run types` checks this file, and nothing runs it. It fails if a marked call compiles.

import { checkFailed, evaluateFindings, findingFailed, findingOk } from '../../src/check/check.js'
import { errorAt, warningAt } from '../../src/config/finding.js'
import { defineCheckProblem } from '../../src/model/codes/check.js'
import { type CodeEntries, ProblemError, problem, problemError } from '../../src/model/problem.js'
import type { ProblemName } from '../../src/model/problem-codes.js'
import type { IsLiteral, PlaceholdersOf } from '../../src/model/problem-data.js'
import { error, type PreflightInput, warning } from '../../src/preflight/rule.js'

declare const anyName: ProblemName
declare const anyData: Record<string, string>
declare const anyText: string
declare const host: PreflightInput
declare const expectSame: <A, B>(isSame: [A, B] extends [B, A] ? true : false) => void

// The placeholders of a text are those that `fillPlaceholders` replaces.
expectSame<PlaceholdersOf<'{a} of {freeMiB}: {a}'>, 'a' | 'freeMiB'>(true)
expectSame<PlaceholdersOf<'{ name: {name} } {.items[0]} {} {'>, 'name'>(true)

// A text that is computed when the program runs is recognised.
const constant = 'ask {owner}'
const entry = { title: '', remedy: '', explain: '', exit: 1 } as const
const codes = {
  'Q1 template': { ...entry, message: `{field}: ${constant}` },
  'Q2 variable': { ...entry, message: `{field}: ${anyText}` },
  'Q3 concatenation': { ...entry, message: constant + constant },
  'Q4 check': defineCheckProblem('Disk of {name} full', '', ''),
  'Q5 check-with-variable': defineCheckProblem(anyText, '', ''),
} satisfies CodeEntries

type Message<Key extends keyof typeof codes> = (typeof codes)[Key]['message']
expectSame<PlaceholdersOf<Message<'Q1 template'>>, 'field' | 'owner'>(true)
expectSame<PlaceholdersOf<Message<'Q4 check'>>, 'name' | 'evidence'>(true)
expectSame<IsLiteral<Message<'Q1 template' | 'Q4 check'>>, true>(true)
expectSame<IsLiteral<Message<'Q2 variable' | 'Q3 concatenation'>>, false>(true)
expectSame<IsLiteral<Message<'Q5 check-with-variable'>>, false>(true)

const change = { field: 'spec.network.dnsDomain', was: 'a', now: 'b' }
problem('field-cannot-change', { ...change, reason: 'c', onlyInJson: 1 })
// @ts-expect-error: no reason
problem('field-cannot-change', change)
// @ts-expect-error: no reason
problemError('field-cannot-change', change, { machine: 'cp-1' })
// @ts-expect-error: no data
problemError('field-cannot-change')
// @ts-expect-error: the keys are unknown
problem('field-cannot-change', anyData)
// @ts-expect-error: the problem is unknown
problem(anyName, change)

const shortage = { folder: '/var', freeMiB: 1, needMiB: 2 }
problemError('machine-disk-too-small', shortage, { machine: 'cp-1' })
error(host, 'machine-disk-too-small', shortage)
// @ts-expect-error: neither the data nor the context has the machine
problemError('machine-disk-too-small', shortage, { cause: 1 })
// @ts-expect-error: no sizes
error(host, 'machine-disk-too-small', { folder: '/var' })
// @ts-expect-error: no data
warning(host, 'machine-disk-too-small')

const mismatch = { field: 'spec', expected: 'a mapping', found: 'a list' }
errorAt('wrong-type', [], { ...mismatch, hint: 'write a mapping' })
// @ts-expect-error: only the hint has the placeholder that is missing
errorAt('wrong-type', [], mismatch)
// @ts-expect-error: no data
warningAt('wrong-type', [])

const data = { repair: 'quorate etcd defrag' }
checkFailed('etcd-alarm', 'NOSPACE', { data })
// @ts-expect-error: no repair
checkFailed('etcd-alarm', 'NOSPACE', { machine: 'cp-1' })
// @ts-expect-error: no details
checkFailed('etcd-alarm', 'NOSPACE')
// @ts-expect-error: no machine
checkFailed('etcd-data-corrupt', 'CORRUPT', {})

const full = findingFailed('cp-1', 'full', { data })
evaluateFindings([findingOk('cp-2'), full], 'etcd-nearly-full', '')
// @ts-expect-error: one failure has no repair
evaluateFindings([full, findingFailed('cp-2', 'full')], 'etcd-nearly-full', '')
// @ts-expect-error: the failure has other data
evaluateFindings([findingFailed('cp-1', 'full', { data: change })], 'etcd-nearly-full', '')

// Programs that use the library can pass any code and any data.
new ProblemError({ code: anyText, severity: 'error', data: anyData })
