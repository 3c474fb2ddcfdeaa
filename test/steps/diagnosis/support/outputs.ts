// Output of guest/observe/components.sh. The log lines are from the real components.

import { parseComponents } from '../../../../src/observe/components/facts.js'
import { demo } from '../../../support/demo.js'

export const lines = {
  haproxy: `[ALERT]    (5968) : config : parsing [/etc/haproxy/haproxy.cfg:72] : unknown keyword 'hunter2' in 'frontend' section`,
  checkpoint: String.raw`E1231 12:17:40.649313    1320 kubelet.go:1850] "Failed to start ContainerManager" err="start cpu manager error: could not restore state from checkpoint: invalid character 'g' looking for beginning of value, please drain this node and delete the CPU manager checkpoint file \"/var/lib/kubelet/cpu_manager_state\" before restarting Kubelet"`,
  pem: 'E1231 12:17:42.452295       1 run.go:72] "command failed" err="tls: failed to find any PEM data in certificate input"',
  database:
    '{"level":"panic","ts":"2026-12-31T12:17:44.341931Z","caller":"backend/backend.go:205","msg":"failed to open database","path":"/var/lib/etcd/member/snap/db","error":"invalid database"}',
  crc: `{"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch: expected: a47fdb89 computed: 2471629a: in file '0000000000000000-0000000000000000.wal' at position: 18448"}`,
  noSpace:
    '{"level":"fatal","msg":"failed to save Raft hard state and entries","error":"no space left on device"}',
  port: '{"level":"fatal","msg":"discovery failed","error":"listen tcp 10.99.0.21:2380: bind: address already in use"}',
  flag: 'flag provided but not defined: -experimental-initial-corrupt-check',
  noEtcd:
    'F1231 12:17:42.452295       1 instance.go:233] Error creating leases: error creating storage factory: context deadline exceeded',
  plugin:
    'time="2026-12-31T12:17:12.593725873Z" level=warning msg="failed to load plugin" error="invalid database" id=io.containerd.cri.v1.images type=io.containerd.cri.v1',
  toml: `containerd: failed to unmarshal TOML at row 21 column 9: toml: expected '=' after key`,
  manifest: `E1231 12:17:34.962998     194 file.go:186] "Could not process manifest file" err="/etc/kubernetes/manifests/kube-scheduler.yaml: couldn't parse as pod(yaml: line 95: did not find expected node content), please check config file" path="/etc/kubernetes/manifests/kube-scheduler.yaml"`,
}

const now = 10_000

export const runningService = (name, ageSeconds = 500) =>
  `component ${name}.service\nunit loaded active 0 \nprocess 7 S ${ageSeconds}`

const exitsTwice = (status, line, ageSeconds) =>
  [1, 0].map((earlier) => `exit ${now - ageSeconds - earlier} ${status} fatal ${line}`).join('\n')

export const crashingPod = (name, line, ageSeconds = 1) =>
  `component ${name}\nrestarts 7\nexit ${now - ageSeconds} - fatal ${line}`

export const crashingService = (name, line) =>
  `component ${name}.service\nunit loaded activating 9 \n${exitsTwice('1/FAILURE', line, 0)}`

export const toOutput = (...sections) => [`now ${now}`, ...sections, 'end'].join('\n')

export const toFacts = (machine, ...sections) =>
  parseComponents(
    demo,
    demo.machines.find(({ name }) => name === machine),
    toOutput(...sections),
  )
