import { duration, wholeSeconds } from '../base/duration.js'
import { type Cluster, controlPlanes, entriesOf, type MachineSpec } from '../model/cluster.js'
import { proxyAlivePath, proxyAlivePort, proxyIn } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { apiServerPort, isColocated } from './endpoint.js'

export const nginxConfigPath = '/etc/nginx/nginx.conf'

/** nginx can listen on an address that the machine does not have (yet) only if a kernel setting allows this for all programs. */
export const nginxNeedsNonlocalBind = (cluster: Cluster, machine: MachineSpec): boolean =>
  proxyIn(cluster) === 'nginx' && isColocated(cluster, machine)

/** nginx.conf of a balancer: the stream module in front of the API servers, and the same health endpoint for keepalived as with haproxy. */
export const renderNginx = (cluster: Cluster, machine: MachineSpec, timing: Timing): string => {
  const listen = new Set(
    entriesOf(cluster).map(({ address, port }) => `    listen ${isColocated(cluster, machine) ? address : '0.0.0.0'}:${port};`),
  )
  const failMs = Math.max(1000, timing.backendCheck.intervalMs * timing.backendCheck.fall)
  const tries = controlPlanes(cluster).length
  return `# Written by quorate; changes here are overwritten.
#
# Limitations of open-source nginx compared with haproxy:
# - It cannot check /readyz. It detects a failed API server only by failed client connections, so each failure costs some clients a
#   connect timeout. It keeps using a server that accepts connections without responding (frozen, without etcd, stopping).
# - It cannot close the sessions of a failed API server, or drain a server on command.
include /etc/nginx/modules-enabled/*.conf;
user www-data;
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
    # Shared by all workers, so that all of them know about a failed server.
    zone apiservers 64k;
    least_conn;
${controlPlanes(cluster)
  .map((m) => `    server ${m.address}:${apiServerPort} max_fails=1 fail_timeout=${wholeSeconds(failMs)}s;`)
  .join('\n')}
  }

  server {
${[...listen].join('\n')}
    proxy_pass apiservers;
    proxy_connect_timeout ${duration(timing.connectMs)};
    # The next server is tried for the same client connection.
    proxy_next_upstream on;
    proxy_next_upstream_tries ${tries};
    # Longer than the duration of a watch.
    proxy_timeout ${duration(timing.idleMs)};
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
