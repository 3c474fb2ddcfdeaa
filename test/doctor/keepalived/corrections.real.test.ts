import { describe, expect, it } from 'vitest'
import { findRealBinaries } from '../../support/real/binaries.js'
import { hasBinaryInRoot, mayUnshare, runInSandbox } from '../../support/real/inside.js'
import {
  anonymousAuthDisabled,
  listFileFindings,
  virtualServer,
} from '../support/anonymous-files.js'
import {
  buildConfigPair,
  cases,
  correctPair,
  diagnosePair,
  keepalivedConf,
  listKeepalivedFindings,
  processScript,
  requestScript,
  validKeepalivedParts,
} from './support/configs.js'

const { root } = await findRealBinaries()

const check = (text: string) =>
  runInSandbox(root, { '/keepalived.conf': text }, [
    '/usr/sbin/keepalived',
    '-t',
    '-f',
    '/keepalived.conf',
  ])

const validConfig = keepalivedConf(validKeepalivedParts)

describe.skipIf(!mayUnshare() || !hasBinaryInRoot(root, '/usr/sbin/keepalived'))(
  'doctor and the real keepalived',
  () => {
    it.each(cases)(
      'keepalived accepts the correction of $rule without a warning',
      async ({ parts, holder }) => {
        expect(await check(correctPair(buildConfigPair(parts, holder))[0])).toEqual({
          exit: 0,
          output: '',
        })
      },
    )

    it('keepalived accepts all corrections of one file together', async () => {
      const parts = {
        globals: ['vrrp_strict'],
        script: [processScript, 'interval 5', 'fall 5', 'weight -1'],
        instance: ['advert_int 5'],
      }

      const findings = diagnosePair(buildConfigPair(parts)).filter(({ host }) => host === 'lb-1')
      expect(findings).toHaveLength(5)

      for (const order of [(list) => list, (list) => list.toReversed()]) {
        const correctedConfigs = correctPair(buildConfigPair(parts), order)
        expect(await check(correctedConfigs[0])).toEqual({ exit: 0, output: '' })
        expect(diagnosePair(correctedConfigs)).toEqual([])
      }
    })

    it('keepalived accepts the check for API servers that refuse anonymous requests', async () => {
      const [{ correction }] = listFileFindings({
        'keepalived.conf': virtualServer('TCP_CHECK {\nconnect_timeout 2\n}'),
        ...anonymousAuthDisabled,
      })

      expect(correction).toContain('    status_code 200 401')
      expect(await check(virtualServer(correction.join('\n')))).toEqual({ exit: 0, output: '' })
    })

    it.each([
      ['CRLF', validConfig.replaceAll('\n', '\r\n'), undefined, /^$/],
      [
        'blocks on one line',
        validConfig.replace(/\{\n\s+(proxy|10\S+)\n\s+\}/g, '{$1}'),
        undefined,
        /^$/,
      ],
      [
        'comments',
        validConfig.replace('priority 101', "priority 101! it's {\n# }"),
        undefined,
        /^$/,
      ],
      [
        'definitions',
        `$N=5\n$ID=virtual_router_id $${'{N}'}1\n${validConfig.replace('virtual_router_id 51', '@^other $ID')}`,
        undefined,
        /^$/,
      ],
      [
        'a semicolon',
        validConfig.replace('id 51', 'id 51;'),
        'broken',
        /virtual router id must be set/,
      ],
      ['no interface', validConfig.replace('interface host0', ''), 'broken', /Unknown interface/],
      [
        'an open block',
        validConfig.replace('fall 2\n}', ''),
        'broken',
        /Unknown keyword 'vrrp_instance'/,
      ],
      [
        'a late script',
        `${keepalivedConf({ tracks: true })}vrrp_script proxy {\n${requestScript}\n}\n`,
        'ignored-check',
        /not found, ignoring/,
      ],
      [
        'priority 255',
        validConfig.replace('101', '255').replace('fall 2', 'weight 2'),
        'owner-priority',
        /ignoring tracked script/,
      ],
    ])('both agree about %s', async (_, text, rule, output) => {
      expect((await check(text)).output).toMatch(output)
      expect(
        listKeepalivedFindings({ '': { 'keepalived.conf': text } }).map((finding) => finding.rule),
      ).toEqual(rule ? [`keepalived/${rule}`] : [])
    })
  },
)
