import { expect, it } from 'vitest'
import { renderInPodScript } from '../../../../src/drill/probes/samplers/in-cluster-script.js'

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

  expect(() => renderInPodScript([query], 'drillpod', 'probe')).toThrow('not safe')
})
