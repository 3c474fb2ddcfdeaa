import { toDurationString } from '../base/duration.js'
import { getIpv6Address } from '../features/dual-stack/model.js'
import {
  type Cluster,
  controlPlanes,
  listApiEndpoints,
  type MachineSpec,
} from '../model/cluster.js'
import { getProxyKind, proxyAlivePath, proxyAlivePort } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { apiServerPort, isColocated } from './endpoint.js'
import type { RenderOptions } from './options.js'

export const nginxUser = (family: RenderOptions['family']): string =>
  family === 'rhel' ? 'nginx' : 'www-data'

export const nginxConfigPath = '/etc/nginx/nginx.conf'

/**
 * nginx can listen on an address that the machine does not have (yet) only if a kernel setting
 * allows this for all processes.
 */
export const nginxNeedsNonlocalBind = (cluster: Cluster, machine: MachineSpec): boolean =>
  getProxyKind(cluster) === 'nginx' && isColocated(cluster, machine)

/**
 * nginx.conf of a balancer: the stream module in front of the API servers, and the same health
 * endpoint for keepalived as with haproxy.
 */
export const renderNginx = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  { family }: Pick<RenderOptions, 'family'> = {},
): string => {
  const listenLines = new Set(
    listApiEndpoints(cluster).map(
      ({ address, port }) =>
        `    listen ${isColocated(cluster, machine) ? address : '0.0.0.0'}:${port};`,
    ),
  )

  const { endpoint } = cluster
  if (endpoint.ipv6Address) {
    listenLines.add(
      `    listen [${isColocated(cluster, machine) ? getIpv6Address(endpoint) : '::'}]:${endpoint.port};`,
    )
  }

  const serverLines = controlPlanes(cluster).map(
    ({ address }) => `    server ${address}:${apiServerPort} max_fails=0;`,
  )
  const tries = controlPlanes(cluster).length

  return `# Written by quorate; changes here are overwritten.
#
# Open-source nginx has no health checks. quorate-nginx-checks.service makes the firewall reject connections to servers that are not ready.
include ${family === 'rhel' ? '/usr/share/nginx/modules' : '/etc/nginx/modules-enabled'}/*.conf;
user ${nginxUser(family)};
worker_processes 2;
worker_rlimit_nofile 18000;
worker_shutdown_timeout 30s;
pid /run/nginx.pid;
error_log stderr warn;

events {
  worker_connections 8000;
}

stream {
  upstream apiservers {
    # Shared by all workers, so that they count connections together. Failures are not counted: they could exclude the only server that is ready.
    zone apiservers 64k;
    least_conn;
${serverLines.join('\n')}
  }

  server {
${[...listenLines].join('\n')}
    proxy_pass apiservers;
    proxy_connect_timeout ${toDurationString(timing.connectMs)};
    # The next server is tried for the same client connection.
    proxy_next_upstream on;
    proxy_next_upstream_tries ${tries};
    # Longer than the duration of a watch.
    proxy_timeout ${toDurationString(timing.idleMs)};
    proxy_socket_keepalive on;
  }
}

http {
  access_log off;
  server {
    listen 127.0.0.1:${proxyAlivePort};
    location = ${proxyAlivePath} { return 200; }
    location / { return 404; }
  }
}
`
}
