// quorate creates the Nodes, so the scheduler can see one before its kubelet has registered.
import { expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-late'
const lab = clusters(name)

const machines = [1, 2, 3].map((n) =>
  machine(`m-${n}`, 20 + n, ['control-plane', 'etcd', 'balancer', 'worker']),
)
const file = lab.file(name, { machines })

// The kubelet of a control plane registers through the API server of its own machine.
const delayApiServer = `
cat > /usr/local/sbin/runc <<EOF
#!/bin/sh
grep -qs kube-apiserver config.json && mkdir /run/delayed 2>/dev/null && sleep 45
exec $(command -v runc) "\\$@"
EOF
chmod +x /usr/local/sbin/runc`

it('waits for a kubelet that registers long after the others', async () => {
  const commands: Promise<string>[] = []
  const onEvent = ({ type, step }): void => {
    if (type === 'step.done' && step === 'machines/reach/m-2') {
      commands.push(lab.ssh(file, 'm-2', delayApiServer))
    }
  }

  await lab.ok(['up', file, '-o', 'events'], { onEvent })
  await Promise.all(commands)

  const { out } = await lab.kubectl(file, 'get', 'events', '--namespace', 'kube-system')
  expect(out).toMatch(/kube-proxy.*Too many pods/)
})
