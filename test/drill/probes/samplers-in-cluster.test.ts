import { expect, it } from 'vitest'
import { inClusterScript } from '../../../src/drill/probes/samplers/in-cluster-script.js'

it('rejects unsafe text for a shell', () => {
  const [query] = [
    {
      key: 'a; reboot',
      intervalMs: 100,
      protocol: 'tcp' as const,
      address: '127.0.0.1',
      port: 1,
      send: Buffer.from(''),
      expect: '',
    },
  ]

  expect(() => inClusterScript([query], 'drillpod', 1)).toThrow('not safe')
})
