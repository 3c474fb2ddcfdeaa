import { spawnSync } from 'node:child_process'

const script = `for log in labs/*/machines/*/upper/var/log/pods/kube-system_etcd-*/etcd/*.log; do
  [ -e "$log" ] || continue
  echo "\${log%%/upper/*}:"
  grep -E '"level":"(warn|error)"|elected leader' "$log" | grep -v 'request stats' | tail -n 8 | cut -d' ' -f4- | cut -c1-330
done
head -n 1 /proc/pressure/cpu /proc/pressure/io; date -u +%FT%T`

/**
 * The last warnings of each etcd member in the labs of a state directory. They tell a slow disk or
 * CPU from an election or a rejected certificate.
 */
export const etcdWarnings = (state: string): string =>
  spawnSync('sh', ['-c', script], { cwd: state, encoding: 'utf8' }).stdout
