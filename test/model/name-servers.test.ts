import { describe, expect, it } from 'vitest'
import {
  findSwitchObstacle,
  isChanged,
  leadsBack,
  predictNameServers,
} from '../../src/model/name-servers.js'

describe('the name servers of a new pod', () => {
  const kubelet = { clusterDNS: ['dns'], resolvConf: '/etc/resolv.conf' }
  const dnsConfig = { nameservers: ['x', 'y'] }

  it.each([
    ['are the first three of the file', { dnsPolicy: 'Default' }, 'abcd', 'abc'],
    ['count duplicates towards the limit', { dnsPolicy: 'Default' }, 'aabc', 'ab'],
    ['are followed by those of dnsConfig', { dnsPolicy: 'Default', dnsConfig }, 'aab', 'abx'],
    ['are only those of dnsConfig with None', { dnsPolicy: 'None', dnsConfig }, 'a', 'xy'],
    ['are those of clusterDNS by default', {}, 'a', 'dns'],
    ['are those of the file in the host network', { hostNetwork: true }, 'a', 'a'],
  ])('%s', (_, pod, inFile, expected) => {
    expect(predictNameServers(pod, kubelet, [...inFile]).join('')).toBe(expected)
  })

  it('are loopback without a resolvConf', () => {
    const servers = predictNameServers({ dnsPolicy: 'Default' }, { ...kubelet, resolvConf: '' }, [])
    expect(servers).toEqual(['127.0.0.1'])
  })
})

describe('a replica', () => {
  const responses = {
    a: 'NOERROR',
    b: 'NXDOMAIN',
    r: 'REFUSED',
    s: 'SERVFAIL',
    x: 'timed out',
    y: 'connection refused',
    l: leadsBack,
  }
  const change = (current, next) => ({ current: [...current], next: [...next], responses })

  it('is outdated if a server is added or removed, but not by another order', () => {
    const changes = [change('a', 'ab'), change('ab', 'a'), change('ab', 'ba')]
    expect(changes.map(isChanged)).toEqual([true, true, false])
  })

  it.each([
    ['the new server answers', 'a', 'b'],
    ['the new server sends an error code, like the current one', 'r', 's'],
    ['it has no working server, and one of the new ones works', 'x', 'ay'],
    ['it only keeps a silent server', 'ax', 'bx'],
  ])('may switch if %s', (_, current, next) => {
    expect(findSwitchObstacle(change(current, next))).toBeUndefined()
  })

  it.each([
    ['the new server is silent', 'a', 'x', /x \(timed out\)/],
    ['both are silent', 'x', 'y', /y \(connection refused\)/],
    ['the new server refuses what the current one answers', 'a', 'r', /r \(REFUSED\)/],
    ['a silent server is added', 'a', 'ax', /from x \(timed out\)$/],
    ['only its silent server is left', 'ax', 'x', /x \(timed out\)/],
    ['it would forward to itself', 'x', 'al', /itself through l/],
    ['no server is left', 'a', '', /no name server/],
  ])('stays if %s', (_, current, next, reason) => {
    expect(findSwitchObstacle(change(current, next))).toMatch(reason)
  })
})
