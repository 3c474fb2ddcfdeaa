import { expect } from 'vitest'
import type { clusters } from './clusters.js'

let count = 0

/**
 * Writes the numbers 1, 2, 3 ... through this address of the API until `stop`, each with a new
 * connection and at most one retry, after half a second. The client is a worker, which has no load
 * balancer for others. Returns a line for each number: ok, or else retried or failed, with the time
 * and the reasons. Fails if the last written number was lost.
 */
export const startWriter = async (
  { kubectl, ssh }: Pick<ReturnType<typeof clusters>, 'kubectl' | 'ssh'>,
  file: string,
  address: string,
  client = 'w-1',
): Promise<{ stop: () => Promise<string[]> }> => {
  const configMap = `written-${++count}`
  await kubectl(file, 'create', 'configmap', configMap)

  const { out: kubeconfig } = await kubectl(file, 'config', 'view', '--raw')
  const credentials = [...kubeconfig.matchAll(/client-(\w+)-data: (\S+)/g)].map(
    ([, name, data]) => `echo ${data} | base64 -d > ${name}`,
  )

  const loop = `write() {
  curl -sSf -m 5 -o /dev/null --cacert /etc/kubernetes/pki/ca.crt --cert certificate --key key -X PATCH -d '{"data":{"n":"'$n'"}}' \\
    -H 'Content-Type: application/merge-patch+json' https://${address}:6443/api/v1/namespaces/default/configmaps/${configMap}
}
n=0
while sleep 0.05; do
  n=$((n + 1))
  if write 2> first; then echo ok; elif sleep 0.5; write 2> second; then echo "retried $n $(date +%T) $(cat first)"
  else echo "failed $n $(date +%T) $(cat first second | paste -sd " ")"; fi
done`

  await ssh(
    file,
    client,
    `umask 077; mkdir ${configMap}; cd ${configMap}; ${credentials.join('\n')}
cat > loop <<'end'
${loop}
end
setsid sh loop > lines 2> errors < /dev/null & echo $! > pid`,
  )

  return {
    stop: async () => {
      const lines = (await ssh(file, client, `cd ${configMap}; kill -- -$(cat pid); cat lines`))
        .trim()
        .split('\n')
      const { out } = await kubectl(file, 'get', 'configmap', configMap, '-o', 'jsonpath={.data.n}')

      // The write that was running at the end may have succeeded.
      expect([lines.length, lines.length + 1]).toContain(Number(out))

      return lines
    },
  }
}
