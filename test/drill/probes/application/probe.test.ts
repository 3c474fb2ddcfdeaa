import { describe, expect, it } from 'vitest'
import { parseProbes } from '../../../../src/drill/probes/application/probe.js'
import { getProblemTexts } from '../../../../src/model/codes.js'

describe('a URL of --probe', () => {
  it('is normalized and deduplicated', () => {
    const inputs = [
      ' HTTP://Web.Shop.svc:80 ',
      'http://web.shop.svc/#top',
      'tcp://DB:5432/',
      'https://a.example/x y?z=1',
    ]

    expect(parseProbes(inputs).map(({ url, port, path }) => [url, port, path])).toEqual([
      ['http://web.shop.svc/', 80, '/'],
      ['tcp://db:5432', 5432, '/'],
      ['https://a.example/x%20y?z=1', 443, '/x%20y?z=1'],
    ])
  })

  it.each([
    ['web.shop.svc', 'begins with neither'],
    ['', 'begins with neither'],
    ['http://', 'not a URL'],
    ['http://web:99999/', 'not a URL'],
    ['tcp://db', 'no port'],
    ['tcp://db:0', 'no port'],
    ['tcp://db:5432/shop', 'no path'],
    ['tcp://a$(b):1', 'no valid host'],
    ['udp://dns:53', 'does not speak udp'],
    ['http://[::1]/', 'IPv6'],
    ['postgres://app:s3cret@db:5432/shop', 'contains a login'],
    ['app:s3cret@db:5432', 'contains a login'],
  ])('%j is refused: %s', (text, reason) => {
    let message = ''
    try {
      parseProbes([text])
    } catch (error) {
      message = getProblemTexts(error.problem).message
    }

    expect(message).toContain(reason)
    expect(message).not.toContain('s3cret')
  })
})
