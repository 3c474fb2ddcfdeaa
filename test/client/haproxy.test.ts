import { expect, it } from 'vitest'
import { parseHaproxyBackends, parseStat } from '../../src/client/haproxy.js'

// Output of haproxy 2.6 with fewer columns.
const csv = `# pxname,svname,qcur,status,weight,chkfail,type,check_status,last_chk,
api,FRONTEND,,OPEN,,,0,,,
apiservers,cp-1,0,UP,1,0,2,L7OK,"HTTP status check returned code <3C>200<3E>, fine",
apiservers,cp-2,0,DOWN,1,2,2,L4CON,"say ""no""",
apiservers,cp-3,0,no check,1,,2,,,
apiservers,BACKEND,0,UP,2,0,1,,,

`

it('reads rows by column name, with quoted fields', () => {
  const rows = parseStat(csv)
  expect(rows).toHaveLength(5)
  expect(rows[1]).toMatchObject({
    pxname: 'apiservers',
    svname: 'cp-1',
    last_chk: 'HTTP status check returned code <3C>200<3E>, fine',
  })
  expect(rows[2]?.last_chk).toBe('say "no"')
})

it('returns only servers', () => {
  expect(parseHaproxyBackends(csv)).toMatchObject([
    { backend: 'apiservers', server: 'cp-1', status: 'UP', checkStatus: 'L7OK' },
    { backend: 'apiservers', server: 'cp-2', status: 'DOWN', checkStatus: 'L4CON' },
    { backend: 'apiservers', server: 'cp-3', status: 'no check', checkStatus: '' },
  ])
})

it('returns the result of the last check, also while the next one runs', () => {
  const toReading = (result: string) =>
    `# pxname,svname,type,status,check_status,check_code,last_chk,\nreadyz,cp-1,2,DOWN,${result},\n\n`
  const running = toReading('* L7STS,,')

  expect(parseHaproxyBackends(running)).toMatchObject([{ checkStatus: 'L7STS' }])
  expect(parseHaproxyBackends(running + toReading('L7STS,403,Forbidden') + running)).toMatchObject([
    { checkStatus: 'L7STS', checkCode: 403, checkMessage: 'Forbidden' },
  ])
})

it.each(['', 'Unknown command.\n', 'a,b\n1,2\n'])('returns nothing for %j', (text) => {
  expect(parseHaproxyBackends(text)).toEqual([])
})
