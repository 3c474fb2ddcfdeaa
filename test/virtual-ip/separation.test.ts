import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'

const src = resolve(import.meta.dirname, '../../src')

/**
 * The managers, the values of `spec.balancer`, and code about the programs on other people's hosts.
 */
const mayAsk =
  /^(virtual-ip|doctor|discover|features\/takeover\/adopt)\/|^(model\/(cluster|proxy|survey|observation)|config\/defaults|operate\/reconcile\/observed-files|features\/takeover\/steps\/balancers)\.ts$/

/** Texts for users, the words of logs, and a unit whose `Before=` is the same in all clusters. */
const mayName =
  /^(model\/codes|cli\/commands|log-filter)\/|^features\/\w+\/problems\.ts$|^(config\/(init|v1alpha1)|render\/routes)\.ts$/

const names = /keepalived|pacemaker|corosync/i

const questions = [
  /virtual-ip\/(keepalived|pacemaker)\//,
  /([=!]==|case|With\(|includes\() ?'[\w-]*(keepalived|pacemaker)/i,
  /[mM]anager(Of\([^)]*\))?\??\.(id|title) [=!]== '/,
]

const code = readdirSync(src, { recursive: true, encoding: 'utf8' })
  .filter((file) => /\.tsx?$/.test(file) && !mayAsk.test(file))
  .flatMap((file) =>
    readFileSync(join(src, file), 'utf8')
      .split('\n')
      .flatMap((text, i) =>
        /^\s*(\/?\*|\/\/)/.test(text) ? [] : [{ file, text, at: `${file}:${i + 1}` }],
      ),
  )

it('no other code asks which program moves the virtual IP', () => {
  expect(code.filter(({ text }) => text.includes('getVipManager(')).length).toBeGreaterThan(5)
  expect(
    code
      .filter(({ text }) => questions.some((question) => question.test(text)))
      .map(({ at }) => at),
  ).toEqual([])
})

it('no other code names one, except in texts for users', () => {
  expect(
    code.filter(({ file, text }) => !mayName.test(file) && names.test(text)).map(({ at }) => at),
  ).toEqual([])
})
