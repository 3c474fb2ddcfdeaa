import type { Observed } from '../../../src/model/observed.js'
import type { Live } from '../../../src/observe/live.js'

/** One way in which a check can fail. */
export interface CheckFailureCase {
  checkId: string
  verdict: 'False' | 'Unknown'
  when: string
  inject(observed: Observed, live: Live): void
  /** The machine that the evidence must contain. */
  machine?: string
  code?: string
  evidence?: RegExp
}

const itemAt = <T>(list: readonly T[] | undefined, index: number): T => {
  const item = list?.[index]
  if (!item) throw new Error(`nothing at ${index}`)
  return item
}

const falseWhen = (
  checkId: string,
  code: string,
  when: string,
  machine: string | undefined,
  evidence: RegExp,
  inject: CheckFailureCase['inject'],
): CheckFailureCase => ({
  checkId,
  verdict: 'False',
  code,
  when,
  ...(machine ? { machine } : {}),
  evidence,
  inject,
})

const unknownWhen = (
  checkId: string,
  when: string,
  inject: CheckFailureCase['inject'],
): CheckFailureCase => ({
  checkId,
  verdict: 'Unknown',
  code: 'Q5001',
  when,
  inject,
})

const setMemberUnreachable = (observed: Observed, index: number): void => {
  const { machine, endpoint } = itemAt(observed.etcd, index)
  observed.etcd[index] = { machine, endpoint, reachable: false, error: 'no answer within 2000 ms' }
}

/** Every way in which a check can be False or Unknown. A test verifies that no check is missing. */
export const checkFailureCases: readonly CheckFailureCase[] = [
  falseWhen(
    'machines/reachable',
    'Q5951',
    'a machine is unreachable',
    'w-1',
    /w-1: does not respond over SSH \(no route/,
    (observed) => {
      Object.assign(itemAt(observed.machines, 5), { reachable: false, error: 'no route to host' })
    },
  ),
  unknownWhen('machines/reachable', 'a machine was not queried', (observed) =>
    observed.machines.pop(),
  ),
  falseWhen(
    'machines/clocks',
    'Q5952',
    'a clock is ahead',
    'cp-2',
    /cp-2 is 4000 ms ahead of lb-1/,
    (observed) => {
      itemAt(observed.machines, 3).clockSkewMs = 4000
    },
  ),
  unknownWhen('machines/clocks', 'a machine is unreachable', (observed) => {
    itemAt(observed.machines, 3).reachable = false
  }),
  falseWhen(
    'machines/disk',
    'Q5953',
    'a disk is full',
    'cp-1',
    /cp-1: 0.0 GiB free/,
    (observed) => {
      itemAt(observed.machines, 2).diskFreeBytes = 0
    },
  ),
  unknownWhen('machines/disk', 'a machine is unreachable', (observed) => {
    itemAt(observed.machines, 2).reachable = false
  }),
  falseWhen(
    'etcd/members',
    'Q5110',
    'a member is unreachable',
    'cp-3',
    /cp-3: etcd is not ready \(no answer within/,
    (observed) => setMemberUnreachable(observed, 2),
  ),
  falseWhen(
    'etcd/members',
    'Q5101',
    'a member lives in a cluster of its own',
    'cp-1',
    /cp-1 in cluster other; cp-2 and cp-3 in cluster c1/,
    (observed) => {
      itemAt(observed.etcd, 0).clusterId = 'other'
    },
  ),
  falseWhen(
    'etcd/members',
    'Q5101',
    'an unknown member exists',
    'cp-1',
    /10\.99\.0\.77/,
    (observed) => {
      for (const member of observed.etcd) {
        member.members?.push({
          id: 'fff',
          name: 'x',
          peerUrls: ['https://10.99.0.77:2380'],
          clientUrls: [],
          isLearner: false,
        })
      }
    },
  ),
  falseWhen(
    'etcd/members',
    'Q5101',
    'a member was removed',
    'cp-1',
    /does not list cp-3/,
    (observed) => {
      for (const member of observed.etcd) member.members?.pop()
    },
  ),
  falseWhen(
    'etcd/members',
    'Q5101',
    'a member never started',
    'cp-2',
    /cp-3, which never started/,
    (observed) => {
      itemAt(itemAt(observed.etcd, 1).members, 2).name = ''
    },
  ),
  unknownWhen('etcd/members', 'no member responds', (observed) => {
    for (const index of [0, 1, 2]) setMemberUnreachable(observed, index)
  }),
  unknownWhen('etcd/members', 'a member was not queried', (observed) => observed.etcd.pop()),
  falseWhen(
    'etcd/one-leader',
    'Q5102',
    'a member knows no leader',
    'cp-1',
    /cp-1: no leader/,
    (observed) => {
      delete itemAt(observed.etcd, 0).leaderId
    },
  ),
  falseWhen(
    'etcd/one-leader',
    'Q5102',
    'two leaders are named',
    'cp-3',
    /cp-3 name cp-3, term 4; cp-1 and cp-2 name cp-2, term 4/,
    (observed) => {
      itemAt(observed.etcd, 2).leaderId = 'aaa3'
    },
  ),
  falseWhen('etcd/one-leader', 'Q5102', 'terms differ', 'cp-1', /term 3/, (observed) => {
    itemAt(observed.etcd, 0).raftTerm = 3
  }),
  unknownWhen('etcd/one-leader', 'a member is unreachable', (observed) =>
    setMemberUnreachable(observed, 0),
  ),
  falseWhen(
    'etcd/voting',
    'Q5103',
    'a member is a learner',
    'cp-2',
    /cp-2: is a learner/,
    (observed) => {
      itemAt(observed.etcd, 1).isLearner = true
    },
  ),
  falseWhen(
    'etcd/voting',
    'Q5103',
    'a learner is listed',
    'cp-1',
    /lists the learner cp-3/,
    (observed) => {
      itemAt(itemAt(observed.etcd, 0).members, 2).isLearner = true
    },
  ),
  unknownWhen('etcd/voting', 'a member is unreachable', (observed) =>
    setMemberUnreachable(observed, 1),
  ),
  falseWhen(
    'etcd/no-alarm',
    'Q5104',
    'a member is full',
    'cp-2',
    /^NOSPACE on cp-2$/,
    (observed) => {
      itemAt(observed.etcd, 0).alarms = [{ memberId: 'aaa2', alarm: 'NOSPACE' }]
    },
  ),
  falseWhen(
    'etcd/no-alarm',
    'Q5107',
    'a member is corrupt',
    'cp-3',
    /NOSPACE on cp-2; CORRUPT on cp-3/,
    (observed) => {
      const alarms = ['NOSPACE', 'CORRUPT'].map((alarm, i) => ({ memberId: `aaa${i + 2}`, alarm }))
      for (const member of observed.etcd) member.alarms = alarms
    },
  ),
  falseWhen(
    'etcd/disk-speed',
    'Q5108',
    'a disk is slow',
    'cp-1',
    /cp-1: 3 changes took longer in the last 10 minutes, one of them 4.0 s/,
    (_, live) => {
      Object.assign(itemAt(live.etcdDisks, 0), { slow: 3, longestMs: 4000 })
    },
  ),
  falseWhen(
    'etcd/disk-space',
    'Q5109',
    'the disk of a member is nearly full',
    'cp-2',
    /cp-2: 400 MiB free, 517 MiB needed/,
    (observed) => {
      itemAt(observed.machines, 3).diskFreeBytes = 400 * 2 ** 20
    },
  ),
  unknownWhen('etcd/disk-space', 'a machine is unreachable', (observed) => {
    itemAt(observed.machines, 3).reachable = false
  }),
  unknownWhen('etcd/disk-speed', 'the log of a member was not read', (_, live) =>
    live.etcdDisks?.pop(),
  ),
  unknownWhen('etcd/no-alarm', 'a member does not report it', (observed) => {
    delete itemAt(observed.etcd, 1).alarms
  }),
  falseWhen(
    'etcd/equal-hash',
    'Q5105',
    'one database differs',
    'cp-2',
    /cp-2 dead; cp-1 and cp-3 beef at revision 900/,
    (observed) => {
      itemAt(observed.etcd, 1).hash = 'dead'
    },
  ),
  unknownWhen('etcd/equal-hash', 'the history was compacted in between', (observed) => {
    Object.assign(itemAt(observed.etcd, 1), { hash: 'dead', compactRevision: 500 })
  }),
  unknownWhen('etcd/equal-hash', 'a member returned no hash', (observed) => {
    delete itemAt(observed.etcd, 1).hash
  }),
  falseWhen(
    'etcd/space',
    'Q5106',
    'a database is nearly full',
    'cp-3',
    /cp-3: 1800 of 2048 MiB/,
    (observed) => {
      itemAt(observed.etcd, 2).dbSizeBytes = 1800 * 2 ** 20
    },
  ),
  unknownWhen('etcd/space', 'a member does not report it', (observed) => {
    delete itemAt(observed.etcd, 2).dbSizeBytes
  }),
  falseWhen(
    'control-plane/ready',
    'Q5201',
    'a check fails',
    'cp-1',
    /cp-1: API server is not ready \(etcd\)$/,
    (observed) => {
      Object.assign(itemAt(observed.apiServers, 0), {
        ready: false,
        failed: ['etcd', 'informer-sync'],
      })
    },
  ),
  unknownWhen('control-plane/ready', 'an API server was not queried', (observed) =>
    observed.apiServers.pop(),
  ),
  falseWhen(
    'control-plane/versions',
    'Q5203',
    'a version is older',
    'cp-2',
    /cp-2: runs v1\.35\.0 instead of v1\.36\.3/,
    (observed) => {
      itemAt(observed.apiServers, 1).version = 'v1.35.0'
    },
  ),
  unknownWhen('control-plane/versions', 'a version is unknown', (observed) => {
    delete itemAt(observed.apiServers, 1).version
  }),
  falseWhen(
    'endpoint/from-pods',
    'Q5202',
    'the endpoint is missing',
    'cp-1',
    /10\.99\.0\.10: is not behind/,
    (_, live) => live.apiAddresses?.pop(),
  ),
  falseWhen(
    'endpoint/from-pods',
    'Q5202',
    'an API server registered its own address',
    'cp-2',
    /10\.99\.0\.22: is behind the Service/,
    (_, live) => live.apiAddresses?.push('10.99.0.22'),
  ),
  falseWhen(
    'endpoint/from-pods',
    'Q5202',
    'an unknown address is there',
    'cp-1',
    /10\.99\.0\.99: is behind the Service/,
    (_, live) => live.apiAddresses?.push('10.99.0.99'),
  ),
  unknownWhen('endpoint/from-pods', 'it was not read', (_, live) => {
    delete live.apiAddresses
  }),
  falseWhen(
    'hosted/replicas',
    'Q5211',
    'a pod is not Ready',
    'w-1',
    /kube-scheduler: 2 of 3 Ready; kube-scheduler-w-1: CrashLoop/,
    (_, live) => {
      Object.assign(itemAt(live.hosted?.pods, 7), { ready: false, reason: 'CrashLoopBackOff' })
    },
  ),
  falseWhen(
    'hosted/replicas',
    'Q5211',
    'a pod is missing',
    'demo',
    /kube-apiserver: 2 of 3 Ready/,
    (_, live) => live.hosted?.pods.shift(),
  ),
  falseWhen(
    'hosted/replicas',
    'Q5211',
    'two share a node',
    'cp-3',
    /kube-apiserver: on cp-3 and w-2 only/,
    (_, live) => {
      itemAt(live.hosted?.pods, 1).node = 'cp-3'
    },
  ),
  unknownWhen('hosted/replicas', 'the host was not queried', (_, live) => {
    delete live.hosted
  }),
  falseWhen(
    'hosted/reached',
    'Q5212',
    'a node port is closed',
    'w-2',
    /w-2: 10\.99\.0\.32:30443: no answer/,
    (observed) => {
      Object.assign(itemAt(observed.apiServers, 2), {
        ready: false,
        failed: ['no answer within 2000 ms'],
      })
    },
  ),
  unknownWhen('hosted/reached', 'a node was not queried', (observed) => observed.apiServers.pop()),
  unknownWhen('hosted/reached', 'the host reports fewer', (_, live) => live.hosted?.pods.shift()),
  falseWhen(
    'hosted/versions',
    'Q5203',
    'a version is older',
    'w-1',
    /w-1: runs v1\.35\.0/,
    (observed) => {
      itemAt(observed.apiServers, 1).version = 'v1.35.0'
    },
  ),
  unknownWhen('hosted/versions', 'a version is unknown', (observed) => {
    delete itemAt(observed.apiServers, 1).version
  }),
  falseWhen(
    'hosted/budgets',
    'Q5213',
    'one is missing',
    'demo',
    /kube-scheduler: has no PodDisruptionBudget/,
    (_, live) => live.hosted?.budgets.pop(),
  ),
  unknownWhen('hosted/budgets', 'the host was not queried', (_, live) => {
    delete live.hosted
  }),
  falseWhen(
    'hosted/address',
    'Q5214',
    'no address was assigned',
    'demo',
    /10\.99\.0\.200: has none/,
    (_, live) => live.hosted?.addresses.pop(),
  ),
  unknownWhen('hosted/address', 'the host was not queried', (_, live) => {
    delete live.hosted
  }),
  falseWhen(
    'balancer/running',
    'Q5301',
    'a proxy is down',
    'lb-2',
    /lb-2: the proxy is failed/,
    (observed) => {
      Object.assign(itemAt(observed.balancers, 1), { running: false, error: 'the proxy is failed' })
    },
  ),
  unknownWhen('balancer/running', 'a balancer is not reachable', (observed) => {
    Object.assign(itemAt(observed.balancers, 1), {
      running: false,
      reachable: false,
      error: 'connection refused',
    })
  }),
  falseWhen(
    'balancer/backends',
    'Q5302',
    'a backend is down',
    'cp-3',
    /lb-1: cp-3 is DOWN \(L4CON\)/,
    (observed) => {
      Object.assign(itemAt(itemAt(observed.balancers, 0).backends, 4), {
        status: 'DOWN',
        checkStatus: 'L4CON',
      })
    },
  ),
  falseWhen(
    'balancer/backends',
    'Q5302',
    'a backend is on its way down',
    'cp-1',
    /UP 1\/2/,
    (observed) => {
      itemAt(itemAt(observed.balancers, 0).backends, 0).status = 'UP 1/2'
    },
  ),
  falseWhen(
    'balancer/backends',
    'Q5302',
    'a backend was left out of service',
    'cp-1',
    /cp-1 is MAINT/,
    (observed) => {
      itemAt(itemAt(observed.balancers, 1).backends, 0).status = 'MAINT'
    },
  ),
  falseWhen(
    'balancer/backends',
    'Q5302',
    'a backend is not known',
    'lb-2',
    /uses 2 API servers, the file has 3/,
    (observed) => {
      itemAt(observed.balancers, 1).backends.splice(0, 2)
    },
  ),
  unknownWhen('balancer/backends', 'haproxy reports none', (observed) => {
    itemAt(observed.balancers, 1).backends = []
  }),
  falseWhen(
    'balancer/same-config',
    'Q5303',
    'one was edited',
    'lb-1',
    /lb-1 0{12}; lb-2 f{12}/,
    (observed) => {
      itemAt(observed.balancers, 0).configSum = '0'.repeat(64)
    },
  ),
  unknownWhen('balancer/same-config', 'one was not read', (observed) => {
    delete itemAt(observed.balancers, 0).configSum
  }),
  falseWhen(
    'virtual-ip/one-holder',
    'Q5401',
    'nobody holds it',
    'lb-1',
    /no machine holds 10\.99\.0\.10/,
    (observed) => {
      observed.virtualIpHolders = []
    },
  ),
  falseWhen(
    'virtual-ip/one-holder',
    'Q5402',
    'both hold it',
    'lb-2',
    /lb-1 and lb-2 hold/,
    (observed) => {
      observed.virtualIpHolders = ['lb-1', 'lb-2']
    },
  ),
  falseWhen(
    'virtual-ip/one-holder',
    'Q5403',
    'a worker holds it',
    'w-1',
    /w-1 holds/,
    (observed) => {
      observed.virtualIpHolders = ['w-1']
    },
  ),
  unknownWhen('virtual-ip/one-holder', 'the other balancer is not reachable', (observed) => {
    itemAt(observed.balancers, 1).reachable = false
  }),
  falseWhen(
    'virtual-ip/standby',
    'Q5407',
    'its proxy does not respond',
    'lb-2',
    /lb-2: keepalived is in the state FAULT/,
    (observed) => {
      itemAt(observed.balancers, 1).standby = 'keepalived is in the state FAULT'
    },
  ),
  unknownWhen('virtual-ip/standby', 'it is not reachable', (observed) => {
    itemAt(observed.balancers, 1).reachable = false
  }),
  falseWhen(
    'virtual-ip/quorum',
    'Q5231',
    'one is cut off',
    'lb-2',
    /^lb-2: no quorum, sees only lb-2$/,
    (observed) => {
      itemAt(observed.balancers, 1).vote = { quorate: false, seen: ['lb-2'] }
    },
  ),
  falseWhen(
    'virtual-ip/members',
    'Q5232',
    'a removed member still counts',
    'lb-2',
    /lb-1, lb-2, lb-3 and lb-4/,
    (observed) => {
      itemAt(observed.balancers, 1).vote = {
        quorate: true,
        members: ['lb-1', 'lb-2', 'lb-3', 'lb-4'],
        expected: 4,
      }
    },
  ),
  falseWhen(
    'virtual-ip/members',
    'Q5232',
    'the expected votes were lowered to 1',
    'lb-2',
    /expects 1 votes instead of 3/,
    (observed) => {
      itemAt(observed.balancers, 1).vote = {
        quorate: true,
        members: ['lb-1', 'lb-2', 'lb-3'],
        expected: 1,
      }
    },
  ),
  falseWhen(
    'virtual-ip/unrestricted',
    'Q5233',
    'one is in standby',
    'lb-3',
    /lb-3: it is in standby/,
    (observed) => {
      itemAt(observed.balancers, 2).restrictions = [
        { what: 'it is in standby', undo: 'crm_standby -D', blocks: true },
      ]
    },
  ),
  falseWhen(
    'virtual-ip/encrypted',
    'Q5234',
    'the cipher is off',
    'lb-1',
    /without a cipher/,
    (observed) => {
      itemAt(observed.balancers, 0).encrypted = false
    },
  ),
  ...['quorum', 'members', 'unrestricted', 'encrypted'].map((name) =>
    unknownWhen(`virtual-ip/${name}`, 'one is not reachable', (observed) => {
      itemAt(observed.balancers, 1).reachable = false
    }),
  ),
  falseWhen(
    'virtual-ip/other-addresses',
    'Q5401',
    'nobody holds one',
    'lb-1',
    /no machine holds 10\.99\.0\.9$/,
    (observed) => {
      observed.otherHolders = { '10.99.0.9': [] }
    },
  ),
  unknownWhen('virtual-ip/other-addresses', 'it was not searched', (observed) => {
    delete observed.otherHolders
  }),
  falseWhen(
    'endpoint/answers',
    'Q5404',
    'nothing listens',
    undefined,
    /10\.99\.0\.10:6443: connection refused/,
    (observed) => {
      observed.endpoint = { ready: false, error: 'connection refused' }
    },
  ),
  unknownWhen('endpoint/answers', 'it was not queried', (observed) => {
    delete observed.endpoint
  }),
  falseWhen(
    'certificates/valid',
    'Q5901',
    'one expires soon',
    'cp-2',
    /cp-2: expires in 9 days/,
    (_, live) => {
      itemAt(live.certificates, 1).notAfterMs = Date.parse('2026-12-01T00:00:00Z')
    },
  ),
  unknownWhen('certificates/valid', 'a certificate was not read', (_, live) =>
    live.certificates?.pop(),
  ),
  falseWhen(
    'certificates/names',
    'Q5902',
    'the endpoint is not in it',
    'cp-3',
    /cp-3: lacks 10\.99\.0\.10/,
    (_, live) => {
      itemAt(live.certificates, 2).names = ['kubernetes', '10.99.0.23']
    },
  ),
  unknownWhen('certificates/names', 'none was read', (_, live) => {
    delete live.certificates
  }),
  falseWhen(
    'certificates/files',
    'Q5901',
    'one was not renewed',
    'cp-1',
    /^cp-1: .*peer\.crt expires in 9 days$/,
    (_, live) => {
      itemAt(live.certificateFiles, 1).notAfterMs = Date.parse('2026-12-01T00:00:00Z')
    },
  ),
  falseWhen(
    'certificates/authorities',
    'Q5903',
    'a CA expires within a year',
    'cp-1',
    /ca\.crt expires in 344 days/,
    (_, live) => {
      itemAt(live.certificateFiles, 0).notAfterMs = Date.parse('2027-11-01T00:00:00Z')
    },
  ),
  ...['files', 'authorities'].map((name) =>
    unknownWhen(`certificates/${name}`, 'no machine responds', (_, live) => {
      live.certificateFiles = []
    }),
  ),
  ...(['controller-manager', 'scheduler'] as const).flatMap((name) => [
    falseWhen(
      `leases/${name}`,
      'Q5501',
      'it is not renewed',
      'cp-1',
      /cp-1 renewed 9\.0 s ago, valid for 5\.0 s/,
      (observed) => {
        for (const lease of observed.leases) {
          if (lease.name === `kube-${name}`) lease.renewAgeMs = 8990
        }
      },
    ),
    falseWhen(
      `leases/${name}`,
      'Q5501',
      'nobody has ever led',
      `kube-${name}`,
      /the lease does not exist/,
      (observed) => {
        observed.leases = observed.leases.filter((lease) => lease.name !== `kube-${name}`)
      },
    ),
    falseWhen(
      `leases/${name}`,
      'Q5501',
      'it was released',
      `kube-${name}`,
      /the lease has no holder/,
      (observed) => {
        for (const lease of observed.leases) lease.holder = ''
      },
    ),
    unknownWhen(`leases/${name}`, 'no lease was seen', (observed) => {
      observed.leases = []
    }),
  ]),
  falseWhen(
    'nodes/ready',
    'Q5601',
    'one is not Ready',
    'w-1',
    /w-1: node is not Ready \(NetworkPluginNotReady\)/,
    (observed) => {
      Object.assign(itemAt(observed.nodes, 3), { ready: false, reason: 'NetworkPluginNotReady' })
    },
  ),
  falseWhen(
    'nodes/ready',
    'Q5601',
    'one is not registered',
    'w-2',
    /w-2: is not registered/,
    (observed) => observed.nodes.pop(),
  ),
  unknownWhen('nodes/ready', 'no API server responds', (observed) => {
    observed.nodes = []
    observed.unseen = { nodes: 'connection refused' }
  }),
  falseWhen(
    'nodes/zones',
    'Q5602',
    'a label is wrong',
    'cp-1',
    /cp-1: zone x instead of a/,
    (observed) => {
      itemAt(observed.nodes, 0).zone = 'x'
    },
  ),
  unknownWhen('nodes/zones', 'no API server responds', (observed) => {
    observed.unseen = { nodes: 'connection refused' }
  }),
  falseWhen(
    'nodes/pod-subnets',
    'Q5603',
    'another subnet was allotted',
    'w-1',
    /w-1: pod subnet 10\.244\.0\.0\/24, routes lead to 10\.244\.31\.0\/24/,
    (observed) => {
      itemAt(observed.nodes, 3).podCidr = '10.244.0.0/24'
    },
  ),
  falseWhen(
    'nodes/versions',
    'Q5604',
    'a kubelet is older',
    'w-1',
    /w-1: kubelet runs v1\.35\.0 instead of v1\.36\.3/,
    (observed) => {
      itemAt(observed.nodes, 3).kubeletVersion = 'v1.35.0'
    },
  ),
  falseWhen(
    'nodes/versions',
    'Q5604',
    'a kube-proxy is older',
    'w-2',
    /w-2: kube-proxy v1\.36\.3 is not ready/,
    (observed) => {
      itemAt(observed.pods, observed.pods.length - 1).images = [
        'registry.k8s.io/kube-proxy:v1.35.0',
      ]
    },
  ),
  unknownWhen('nodes/versions', 'the pods were not read', (observed) => {
    observed.unseen = { pods: 'connection refused' }
  }),
  unknownWhen('nodes/pod-subnets', 'no API server responds', (observed) => {
    observed.unseen = { nodes: 'connection refused' }
  }),
  falseWhen(
    'dns/replicas',
    'Q5701',
    'a replica is not ready',
    'w-2',
    /1 of 2 ready; coredns-1: CrashLoopBackOff/,
    (observed) => {
      Object.assign(itemAt(observed.pods, 1), { ready: false, reason: 'CrashLoopBackOff' })
    },
  ),
  falseWhen(
    'dns/replicas',
    'Q5701',
    'all are on one machine',
    'w-1',
    /all replicas run on w-1/,
    (observed) => {
      itemAt(observed.pods, 1).node = 'w-1'
    },
  ),
  unknownWhen('dns/replicas', 'no pod was seen', (observed) => {
    observed.pods = []
  }),
  falseWhen(
    'dns/replicas',
    'Q5701',
    'it is scaled to 0',
    undefined,
    /scaled to 0/,
    (observed, live) => {
      observed.pods.splice(0, 2)
      live.dnsScale = 0
    },
  ),
  falseWhen(
    'nodes/services',
    'Q5605',
    'only the rules of kube-proxy are left',
    'cp-2',
    /^cp-2: kube-proxy is not running$/,
    (_, live) => {
      itemAt(live.nodeServices, 1).proxy = 'is not running'
    },
  ),
  falseWhen(
    'nodes/services',
    'Q5605',
    'a node has no rules',
    'cp-1',
    /kubernetes is not reached \(timed out\), DNS does not/,
    (_, live) => {
      Object.assign(itemAt(live.nodeServices, 0), { service: 'timed out', dns: 'timed out' })
    },
  ),
  falseWhen(
    'nodes/cloud',
    'Q5620',
    'a node still has the uninitialized taint',
    'w-1',
    /w-1: waits for the cloud controller/,
    (observed) => {
      Object.assign(itemAt(observed.nodes, 3), {
        taints: ['node.cloudprovider.kubernetes.io/uninitialized'],
        providerId: undefined,
      })
    },
  ),
  unknownWhen('nodes/cloud', 'no API server responds', (observed) => {
    observed.unseen = { nodes: 'connection refused' }
  }),
  falseWhen('nodes/pressure', 'Q5606', 'a disk is full', 'w-1', /w-1: DiskPressure/, (observed) =>
    itemAt(observed.nodes, 3).pressure?.push('DiskPressure'),
  ),
  unknownWhen('nodes/pressure', 'no API server responds', (observed) => {
    observed.unseen = { nodes: 'connection refused' }
  }),
  falseWhen(
    'machines/components',
    'Q5957',
    'a service is stopped',
    'cp-1',
    /cp-1: kubelet is stopped/,
    (_, live) =>
      itemAt(live.components, 2).components.push({
        name: 'kubelet',
        unit: 'kubelet.service',
        service: { activeState: 'inactive' },
        exits: [],
      }),
  ),
  falseWhen(
    'machines/components',
    'Q5957',
    'a disk has no inodes',
    'cp-1',
    /disk of .var.log is full/,
    (_, live) =>
      itemAt(live.components, 2).disks.push({ directory: '/var/log', hasFreeInodes: false }),
  ),
  unknownWhen('machines/components', 'a machine is unreachable', (_, live) =>
    live.components?.pop(),
  ),
  ...(
    [
      ['machines/startup', 'Q5954', 'boot'],
      ['machines/current', 'Q5955', 'stale'],
    ] as const
  ).flatMap(([checkId, code, field]) => [
    falseWhen(checkId, code, 'there is a finding', 'cp-1', /cp-1: this/, (_, live) =>
      itemAt(live.startup, 2)[field]?.push('this'),
    ),
    unknownWhen(checkId, 'a machine is unreachable', (_, live) => live.startup?.pop()),
  ]),
  ...(
    [
      ['cluster/writes', 'Q5221', 'blockedWrites'],
      ['cluster/extensions', 'Q5222', 'deadExtensions'],
      ['cluster/addons', 'Q5224', 'unreadyAddons'],
      ['cluster/objects', 'Q5223', 'deletedObjects'],
      ['cluster/controllers', 'Q5502', 'missingPermissions'],
    ] as const
  ).flatMap(([checkId, code, field]) => [
    falseWhen(
      checkId,
      code,
      'there are many findings',
      undefined,
      /^a; b; c; and 1 more$/,
      (_, live) => live[field]?.push('a', 'b', 'c', 'd'),
    ),
    unknownWhen(checkId, 'the API was not queried', (_, live) => {
      delete live[field]
    }),
  ]),
  falseWhen(
    'cluster/network-policies',
    'Q5225',
    'nothing enforces a policy',
    undefined,
    /shop\/deny/,
    (_, live) => live.networkPolicies?.push('shop/deny'),
  ),
  unknownWhen('cluster/network-policies', 'the API was not queried', (_, live) => {
    delete live.networkPolicies
  }),
  unknownWhen('nodes/services', 'a node does not respond', (_, live) => live.nodeServices?.pop()),
  falseWhen(
    'dns/upstreams',
    'Q5703',
    'a host has another name server',
    'w-1',
    /w-1: forwards to 10.0.0.1 \(timed out\), but a new replica would use 10.0.0.2/,
    (_, live) => {
      const responses = { '10.0.0.1': 'timed out', '10.0.0.2': 'NOERROR' }
      Object.assign(itemAt(live.nameServers, 3).replicas[0], { next: ['10.0.0.2'], responses })
    },
  ),
  unknownWhen('dns/upstreams', 'a replica cannot be read', (_, live) => {
    itemAt(live.nameServers, 3).replicas = { error: 'no route to host' }
  }),
  falseWhen(
    'dns/nodes',
    'Q5704',
    'a node lacks its cache',
    'w-1',
    /w-1: 10.96.0.11 \(timed out\)/,
    (_, live) => {
      const responses = { '10.96.0.11': 'timed out' }
      itemAt(live.nameServers, 3).clusterDns = { servers: ['10.96.0.11'], responses }
    },
  ),
  unknownWhen('dns/nodes', 'a kubelet does not respond', (_, live) => {
    itemAt(live.nameServers, 3).clusterDns = { error: 'connection refused' }
  }),
  falseWhen('dns/budget', 'Q5702', 'there is none', undefined, /none of 1 budgets/, (_, live) => {
    itemAt(live.budgets, 0).matchLabels = { app: 'other' }
  }),
  falseWhen(
    'dns/budget',
    'Q5702',
    'a budget has an empty selector',
    undefined,
    /none of 1 budgets/,
    (_, live) => {
      itemAt(live.budgets, 0).matchLabels = {}
    },
  ),
  unknownWhen('dns/budget', 'they were not read', (_, live) => {
    delete live.budgets
  }),
  falseWhen(
    'workload/ready',
    'Q5801',
    'a probe does not start',
    'w-2',
    /w-2: probe-1: ErrImageNeverPull/,
    (observed) => {
      Object.assign(itemAt(observed.pods, 3), { ready: false, reason: 'ErrImageNeverPull' })
    },
  ),
  falseWhen(
    'workload/ready',
    'Q5801',
    'a worker has none',
    'w-2',
    /w-2: no probe pod yet/,
    (observed) => observed.pods.splice(3, 1),
  ),
  unknownWhen('workload/ready', 'no pod was seen', (observed) => {
    observed.pods = []
  }),
  ...(
    [
      ['name', 'workload/names', 'Q5802'],
      ['pod', 'workload/pods', 'Q5803'],
      ['service', 'workload/service', 'Q5804'],
    ] as const
  ).flatMap(([targetKind, checkId, code]) => [
    falseWhen(checkId, code, 'a probe times out', 'w-2', /w-2: .*: i\/o timeout/, (_, live) => {
      for (const probe of live.probes ?? []) {
        if (probe.targetKind === targetKind && probe.node === 'w-2') {
          Object.assign(probe, { ok: false, detail: 'i/o timeout' })
        }
      }
    }),
    unknownWhen(checkId, 'one was not queried', (_, live) => {
      live.probes = (live.probes ?? []).filter((probe) => probe.node !== 'w-2')
    }),
    unknownWhen(checkId, 'none was queried', (_, live) => {
      delete live.probes
    }),
  ]),
  falseWhen(
    'load-balancer/running',
    'Q5811',
    'a speaker does not start',
    'w-1',
    /w-1: speaker-0: ErrImageNeverPull/,
    (observed) => {
      Object.assign(itemAt(observed.pods, 5), { ready: false, reason: 'ErrImageNeverPull' })
    },
  ),
  falseWhen(
    'load-balancer/running',
    'Q5811',
    'there is no controller',
    undefined,
    /no controller/,
    (observed) => {
      observed.pods.splice(4, 1)
    },
  ),
  unknownWhen('load-balancer/running', 'no pod was seen', (observed) => {
    observed.pods = []
  }),
  falseWhen(
    'load-balancer/reached',
    'Q5812',
    'the address is unreachable',
    'w-1',
    /10\.99\.0\.200 of default\/shop \(announced by w-1\): no response to ARP/,
    (_, live) => {
      itemAt(live.poolAddresses, 0).responds = false
    },
  ),
  unknownWhen('load-balancer/reached', 'it was not queried', (_, live) => {
    delete live.poolAddresses
  }),
  falseWhen(
    'endpoint/from-nodes',
    'Q5405',
    'the connections of a node are refused',
    'w-1',
    /w-1: 8 of 8 connections failed \(connection refused\)$/,
    (_, live) => {
      Object.assign(itemAt(live.entries, 3), {
        failed: 8,
        servers: [],
        error: 'connection refused',
      })
    },
  ),
  falseWhen(
    'endpoint/from-nodes',
    'Q5405',
    'some connections fail',
    'cp-2',
    /cp-2: 3 of 8 connections failed \(no response\)/,
    (_, live) => {
      Object.assign(itemAt(live.entries, 1), { failed: 3, servers: ['cp-1', 'cp-3'] })
    },
  ),
  unknownWhen('endpoint/from-nodes', 'a node was not reachable', (_, live) => {
    Object.assign(itemAt(live.entries, 0), { tries: 0, servers: [], error: 'no route to host' })
  }),
  unknownWhen('endpoint/from-nodes', 'none was queried', (_, live) => {
    delete live.entries
  }),
  falseWhen(
    'endpoint/name',
    'Q5408',
    'it does not resolve',
    undefined,
    /api.corp.example does not resolve/,
    (_, live) => {
      live.endpointName = { addresses: [], error: 'no name server answers' }
    },
  ),
  falseWhen(
    'endpoint/name',
    'Q5408',
    'one record is wrong',
    undefined,
    /leads to 10.99.0.9 \(connection refused\)$/,
    (_, live) => {
      live.endpointName?.addresses.push({ address: '10.99.0.9', fault: 'connection refused' })
    },
  ),
  unknownWhen('endpoint/name', 'it was not resolved', (_, live) => {
    delete live.endpointName
  }),
  falseWhen(
    'endpoint/all-servers',
    'Q5406',
    'one is left out',
    'cp-3',
    /cp-3: got no connection/,
    (_, live) => {
      for (const entry of live.entries ?? []) entry.servers = ['cp-1', 'cp-2']
    },
  ),
  falseWhen(
    'endpoint/all-servers',
    'Q5406',
    'an unknown server responds',
    'cp-1',
    /an unknown server: gets connections/,
    (_, live) => {
      itemAt(live.entries, 0).servers.push('an unknown server')
    },
  ),
  unknownWhen('endpoint/all-servers', 'a node reached no API server', (_, live) => {
    itemAt(live.entries, 4).failed = 8
  }),
  falseWhen(
    'backup/recent',
    'Q5961',
    'the directory is not mounted',
    'cp-1',
    /does not exist/,
    (_, live) => {
      itemAt(live.backups, 0).outcome = 'the folder /mnt/backups does not exist'
    },
  ),
  falseWhen('backup/recent', 'Q5966', 'the share is read-only', 'cp-1', /read-only/, (_, live) => {
    itemAt(live.backups, 0).outcome = '/mnt/backups is read-only for root'
    itemAt(live.backups, 0).directoryFault = { reason: '/mnt/backups is read-only for root' }
  }),
  unknownWhen('backup/recent', 'no control plane responds', (_, live) => {
    live.backups = [{ machine: 'cp-1' }]
  }),
  falseWhen('fast-failover/running', 'Q5607', 'one is stopped', 'cp-2', /stopped/, (_, live) => {
    itemAt(live.fastFailover, 1).state = 'stopped'
  }),
  unknownWhen('fast-failover/running', 'a control plane does not respond', (_, live) => {
    live.fastFailover?.pop()
  }),
  falseWhen('fast-failover/write', 'Q5608', 'it is forbidden', undefined, /^no$/, (_, live) => {
    live.fastFailoverWrite = { outcome: 'rejected', cause: 'permission', text: 'no' }
  }),
  unknownWhen('fast-failover/write', 'the dry run times out', (_, live) => {
    live.fastFailoverWrite = { outcome: 'unknown', text: 'kubectl has not responded in time' }
  }),
  unknownWhen('fast-failover/write', 'no service is ready', (_, live) => {
    delete live.fastFailoverWrite
  }),
]
