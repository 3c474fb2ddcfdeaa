import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { guestFile } from '../../src/package.js'
import { mayMount } from '../machine/support/may-mount.js'

/** Serves on 127.0.0.N for each argument N=CODE, and prints a line once it listens. */
const server = `use IO::Socket::INET; use IO::Select; alarm 10;
for (@ARGV) {
  ($host, $code) = split /=/;
  push @all, IO::Socket::INET->new(LocalAddr => "127.0.0.$host:53", Proto => 'udp') || die;
  $code{$all[-1]} = $code;
}
print "$$\\n"; close STDOUT;
while (($s) = IO::Select->new(@all)->can_read) {
  $peer = recv $s, $m, 1500, 0;
  next if $code{$s} eq 'never' || ($code{$s} eq 'late' && !$seen++);
  substr($m, 2, 2) = pack 'n', 0x8180 + $code{$s};
  send $s, $m, 0, $peer;
}`

it.runIf(mayMount())('reports what each name server does, in a network of its own', () => {
  const servers = [1, 2, 3, 4, 5, 6].map((host) => `127.0.0.${host}`)
  const steps = `ip link set lo up
pid=$(perl -e "$server" 1=0 2=3 3=5 4=late 5=never 2>/dev/null &)
perl -e "$query" . ${servers.join(' ')} 192.0.2.1 nonsense
kill "$pid"`
  const env = { ...process.env, server, query: guestFile('observe/dns-query.pl') }
  const output = execFileSync('unshare', ['--net', 'sh', '-ec', steps], { env, encoding: 'utf8' })

  expect(output.trim().split('\n')).toEqual([
    '127.0.0.1 NOERROR',
    '127.0.0.2 NXDOMAIN',
    '127.0.0.3 REFUSED',
    '127.0.0.4 NOERROR',
    '127.0.0.5 timed out',
    '127.0.0.6 connection refused',
    '192.0.2.1 no route',
    'nonsense not an address',
  ])
})
