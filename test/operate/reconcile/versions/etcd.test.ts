import { expect, it } from 'vitest'
import { findEtcdVersionRefusals } from '../../../../src/operate/reconcile/versions/etcd.js'

it.each([
  [['3.6.16', '3.6.11'], '3.7', undefined],
  [['3.7.4', '3.6.16'], '3.7', undefined],
  [['3.7.4', '3.6.16'], '3.6', undefined],
  [['3.7.0'], '3.7', undefined],
  [['3.6.16', '3.6.9'], '3.7', '3.6'],
  [['3.5.36'], '3.7', '3.6'],
  [['3.7.4', '3.7.4'], '3.6', '3.7'],
  [['3.7'], '3.6', '3.7'],
])(
  'members with %j and the version %s in the file need %s first',
  (versions, to, requiredVersion) => {
    expect(findEtcdVersionRefusals(versions, to).map(({ data }) => data.version)).toEqual(
      requiredVersion ? [requiredVersion] : [],
    )
  },
)
