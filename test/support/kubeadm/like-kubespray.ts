import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ignorePreflightErrors, setUpNode, startShop, writeHostFiles } from './build.js'
import type { Host, Hosts } from './hosts.js'
import { readUserFile } from './machine-images.js'

const ssl = '/etc/ssl/etcd/ssl'

/**
 * A script that generates a CA, and a server and a client certificate for each member. It prints
 * them as an archive.
 */
const renderCertificateScript = (members: readonly Host[]): string => `mkdir -p ${ssl}; cd ${ssl}
new='openssl req -x509 -days 3650 -newkey rsa:2048 -nodes'
$new -subj /CN=etcd-ca -keyout ca-key.pem -out ca.pem
for name in ${members.flatMap(({ name }) => [`member-${name}`, `node-${name}`]).join(' ')}; do
  $new -subj /CN=etcd-$name -CA ca.pem -CAkey ca-key.pem -keyout $name-key.pem -out $name.pem -addext basicConstraints=CA:FALSE \\
    -addext subjectAltName=IP:127.0.0.1,${members.map(({ address }) => `IP:${address}`).join(',')}
done
tar -c . | base64`

const renderEtcdFiles = (
  { name, address }: Host,
  members: readonly Host[],
): Record<string, string> => ({
  '/etc/etcd.env': `ETCD_NAME=etcd${name.at(-1)}
ETCD_DATA_DIR=/var/lib/etcd
ETCD_INITIAL_CLUSTER=${members.map((member) => `etcd${member.name.at(-1)}=https://${member.address}:2380`).join(',')}
ETCD_LISTEN_CLIENT_URLS=https://${address}:2379,https://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=https://${address}:2379
ETCD_LISTEN_PEER_URLS=https://${address}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://${address}:2380
ETCD_ELECTION_TIMEOUT=5000
ETCD_HEARTBEAT_INTERVAL=250
${['ETCD', 'ETCD_PEER']
  .map(
    (side) => `${side}_CLIENT_CERT_AUTH=true
${side}_TRUSTED_CA_FILE=${ssl}/ca.pem
${side}_CERT_FILE=${ssl}/member-${name}.pem
${side}_KEY_FILE=${ssl}/member-${name}-key.pem
`,
  )
  .join('')}`,
  '/etc/systemd/system/etcd.service': `[Service]
Type=notify
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
Restart=always
RestartSec=10s

[Install]
WantedBy=multi-user.target
`,
})

const renderNginxConfig = (
  servers: readonly Host[],
): string => `load_module /usr/lib/nginx/modules/ngx_stream_module.so;
events {}
stream {
  upstream kube_apiserver {
    least_conn;
${servers.map(({ address }) => `    server ${address}:6443;`).join('\n')}
  }
  server {
    listen 127.0.0.1:6443;
    proxy_pass kube_apiserver;
    proxy_timeout 10m;
    proxy_connect_timeout 1s;
  }
}
`

const toLoopback = "sed 's#server: .*#server: https://127.0.0.1:6443#'"

/**
 * Builds a cluster with the layout that Kubespray leaves: etcd as a service that reads its
 * environment, certificates in other directories than kubeadm's, and no common address. A control
 * plane uses its own API server, and a worker has nginx in a static pod.
 */
export const buildLikeKubespray = async (cluster: Hosts): Promise<void> => {
  await cluster.boot()
  const controlPlanes = cluster.hosts.filter(({ roles }) => roles.includes('control-plane'))
  const archive = await cluster.sh('cp-1', renderCertificateScript(controlPlanes))

  await Promise.all(
    cluster.hosts.map(async (host) => {
      await setUpNode(cluster, host.name)
      // kubeadm before 1.31 uses crictl to pull images, which these machines have.
      await cluster.sh(
        host.name,
        'ln -s /bin/true /usr/bin/crictl; mkdir -p /etc/kubernetes/ssl; ln -s ssl /etc/kubernetes/pki',
      )
      if (!controlPlanes.includes(host)) return

      await copyFile(
        join(await cluster.release.etcd(), 'etcd'),
        join(cluster.lab.paths.machine(host.name).root, 'usr/local/bin/etcd'),
      )
      await writeHostFiles(cluster, host.name, {
        ...renderEtcdFiles(host, controlPlanes),
        '/root/ssl': archive,
      })
      await cluster.sh(
        host.name,
        `mkdir -p ${ssl}; base64 -d /root/ssl | tar -x -C ${ssl}; systemctl enable -q --now etcd`,
      )
    }),
  )

  const clusterConfig = readUserFile('kubespray.yaml')
    .replace('VERSION', cluster.release.version)
    .replace('COREDNS', cluster.release.tags.coredns)
  await writeHostFiles(cluster, 'cp-1', {
    '/root/kubeadm.yaml': readUserFile('kubeadm.yaml').replace(/^.*?(?=^---)/ms, clusterConfig),
  })

  const initOutput = await cluster.sh(
    'cp-1',
    `kubeadm init --config /root/kubeadm.yaml --upload-certs ${ignorePreflightErrors}`,
  )
  const joinCommands = initOutput.replaceAll('\\\n', ' ').match(/kubeadm join .*/g) ?? []

  await cluster.sh('cp-1', 'install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config')
  await cluster.kubectl(
    `-n kube-system get configmap kube-proxy -o yaml | ${toLoopback} | kubectl replace -f -`,
  )
  await writeHostFiles(cluster, 'w-1', {
    '/etc/nginx/nginx.conf': renderNginxConfig(controlPlanes),
    '/etc/kubernetes/manifests/nginx-proxy.yml': readUserFile('nginx-proxy.yaml'),
  })

  for (const host of cluster.hosts) {
    if (host.name !== 'cp-1') {
      await cluster.sh(
        host.name,
        `${joinCommands.at(controlPlanes.includes(host) ? 0 : -1)} ${ignorePreflightErrors}`,
      )
    }
    await cluster.sh(
      host.name,
      `cd /etc/kubernetes; ${toLoopback} -i *.conf; cp /var/lib/kubelet/config.yaml kubelet-config.yaml
      echo KUBELET_EXTRA_ARGS=--config=/etc/kubernetes/kubelet-config.yaml > /etc/default/kubelet; systemctl restart kubelet`,
    )
  }

  await writeHostFiles(cluster, 'cp-1', { '/root/network.yaml': readUserFile('network.yaml') })
  await cluster.kubectl('apply -f /root/network.yaml')
  await cluster.kubectl('-n kube-system delete pods -l k8s-app=kube-proxy')
  await startShop(cluster)
}
