import { describe, expect, it } from 'vitest'
import {
  findRemovedApiObjects,
  parseDeprecatedRequests,
} from '../../../../src/operate/reconcile/versions/removed-apis.js'
import type { StepContext } from '../../../../src/steps/context.js'

const metrics = `# TYPE apiserver_requested_deprecated_apis gauge
apiserver_requested_deprecated_apis{group="flowcontrol.apiserver.k8s.io",removed_release="1.37",resource="flowschemas",subresource="",version="v1beta3"} 1
apiserver_requested_deprecated_apis{group="",removed_release="",resource="componentstatuses",subresource="",version="v1"} 1
apiserver_requested_deprecated_apis{group="x.k8s.io",removed_release="1.38",resource="ys",subresource="",version="v1"} 1
`

/** A cluster with these objects of an API version that 1.37 removes. */
const createContext = (objects: readonly string[] | undefined): StepContext => {
  const client = {
    find: async () =>
      objects && {
        resources: [
          { name: 'podgroups', verbs: ['list'] },
          { name: 'podgroups/status', verbs: ['get'] },
        ],
      },
    list: async () => ({
      items: objects?.map((name) => ({ metadata: { name, namespace: 'default' } })),
      metadata: {},
    }),
  }

  return { api: async () => client, resetApiClient: () => {} } as unknown as StepContext
}

describe('APIs that a new version removes', () => {
  it('are reported if clients use them', () => {
    expect(parseDeprecatedRequests(metrics, 37)).toEqual([
      'flowschemas of flowcontrol.apiserver.k8s.io/v1beta3',
    ])
  })

  it('prevent the upgrade only if objects of them exist', async () => {
    const [refusal, ...otherRefusals] = await findRemovedApiObjects(
      createContext(['a', 'b']),
      'v1.37.3',
    )

    expect(refusal?.problem.data).toMatchObject({
      api: 'scheduling.k8s.io/v1alpha2',
      resource: 'podgroups',
      count: 2,
      names: 'default/a, default/b',
    })
    expect(otherRefusals).toEqual([])
    expect(await findRemovedApiObjects(createContext([]), 'v1.37.3')).toEqual([])
    expect(await findRemovedApiObjects(createContext(undefined), 'v1.37.3')).toEqual([])
  })
})
