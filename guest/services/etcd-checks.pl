#!/usr/bin/perl
# Written by quorate. Health checks of the etcd members for an API server that uses all of them. The API server sends requests to each member in
# turn, also to one that hangs or has no leader, and needs 40 s to notice a lost machine. So while a member does not serve and a majority
# steadily does, the connections of the API server to it are closed, and new ones are rejected. If all members are slow, nothing changes.
#
# Started by quorate-etcd-checks.service, which sets
#   MEMBERS, ETCD_PORT  addresses of the members, separated by commas, and their port for clients
#   PKI                 folder with the API server's certificate for etcd
#   INTERVAL            seconds between two checks
#   TIMEOUT             seconds without a good response after which a member is left out
#   STEADY              seconds for which the others must have responded in time. After an election, they do not all return at once
use strict;
use warnings;
use Socket;

my ($addresses, $port, $pki, $interval, $timeout, $steady) =
  map { $ENV{$_} // die "$_ is not set\n" } qw(MEMBERS ETCD_PORT PKI INTERVAL TIMEOUT STEADY);
my @members = map { { address => $_, due => 0 } } split /,/, $addresses;
my $table = 'inet quorate_etcd_checks';
# The kernel ends a rejection by itself after this time, even if this program has died. Renewed every second.
my $longest_rejection = '3s';
# The firewall lets the connections of this group pass.
my $own_group = 65534;
$SIG{PIPE} = 'IGNORE';

sub now { open my $file, '<', '/proc/uptime' or die "/proc/uptime: $!\n"; return (split ' ', <$file>)[0] }

# A member is asked over one connection, which openssl keeps open.
sub open_connection {
  my ($member) = @_;
  socketpair my $ours, my $theirs, AF_UNIX, SOCK_STREAM, 0 or die "socketpair: $!\n";
  my $pid = fork // die "fork: $!\n";
  if (!$pid) {
    open(STDIN, '<&', $theirs) && open(STDOUT, '>&', $theirs) && open(STDERR, '>', '/dev/null') or die "openssl: $!\n";
    $) = "$own_group $own_group";
    my @files = ('-CAfile', "$pki/etcd/ca.crt", '-cert', "$pki/apiserver-etcd-client.crt", '-key', "$pki/apiserver-etcd-client.key");
    exec qw(openssl s_client -quiet -no_ign_eof -nocommands -connect), "$member->{address}:$port", @files or exit 1;
  }
  @$member{qw(socket pid response)} = ($ours, $pid, '');
}

sub close_connection {
  my ($member) = @_;
  kill 'KILL', $member->{pid};
  waitpid $member->{pid}, 0;
  delete @$member{qw(socket pid asked_at good_since)};
}

# /health reads through the leader, in every version of etcd. A member that is out of space still serves reads.
sub ask {
  my ($member, $now) = @_;
  close_connection($member) if $member->{asked_at} && $now - $member->{asked_at} > 5 + $timeout;
  return if $member->{asked_at} || $now < $member->{due};
  open_connection($member) unless $member->{socket};
  syswrite $member->{socket}, "GET /health?exclude=NOSPACE HTTP/1.1\r\nHost: $member->{address}\r\n\r\n";
  $member->{asked_at} = $now;
  $member->{awaited_since} //= $now;
}

sub hear {
  my ($member, $now) = @_;
  if (!sysread $member->{socket}, $member->{response}, 4096, length $member->{response}) {
    close_connection($member);
    # The API server notices a closed port by itself.
    delete $member->{awaited_since} unless $member->{is_rejected};
    $member->{due} = $now + 1;
    return;
  }
  my ($head, $body) = split /\r\n\r\n/, $member->{response}, 2;
  return if !defined $body || $head =~ /^Content-Length: (\d+)/mi && length $body < $1;
  @$member{qw(response asked_at due)} = ('', undef, $now + $interval);
  return delete $member->{good_since} unless $head =~ m{^HTTP/1\.1 200};
  delete $member->{good_since} if waited($member, $now) > $steady;
  $member->{good_since} //= $now;
  delete $member->{awaited_since};
}

sub waited { my ($member, $now) = @_; return $now - ($member->{awaited_since} // $now) }
sub is_steady { my ($member, $now) = @_; return $now - ($member->{good_since} // $now) >= $steady && waited($member, $now) <= $steady }

# The set has `typeof` for the same reason as that of api-health-gate.
sub reject {
  my $elements = @_ ? 'elements = { ' . join(', ', map { "$_ timeout $longest_rejection" } @_) . ' }' : '';
  open my $nft, '|-', 'nft', '-f', '-' or return warn "nft: $!\n";
  print $nft <<"END";
table $table
delete table $table
table $table {
  set down {
    typeof ip daddr
    flags timeout
    $elements
  }
  chain output {
    type filter hook output priority filter - 5; policy accept;
    meta skgid != $own_group ip daddr \@down tcp dport $port tcp flags & (fin | syn | rst | ack) == syn reject with tcp reset
  }
}
END
  close $nft or warn "nft ended with status $?\n";
}

# Those of other programs stay open: a backup may be the reason why the member is slow.
sub close_connections_of_api_server {
  my $filter = "state established dst $_[0] dport = :$port";
  my @spared = map { !/"kube-apiserver"/ && /^\d+\s+\d+\s+\S+:(\d+)/ ? "sport != :$1" : () } `ss -Htnp $filter`;
  system("ss -HtnK $filter @spared > /dev/null") == 0 or warn "ss ended with status $?\n";
}

my ($told, $told_at) = ('', 0);
while (1) {
  my $asked_at = now();
  ask($_, $asked_at) for @members;
  my @open = grep { $_->{socket} } @members;
  my $readable = '';
  vec($readable, fileno $_->{socket}, 1) = 1 for @open;
  next if select($readable, undef, undef, $interval) < 0;
  my $now = now();
  hear($_, $now) for grep { vec $readable, fileno $_->{socket}, 1 } @open;

  my $has_majority = 2 * grep({ is_steady($_, $now) } @members) > @members;
  my @down = $has_majority ? grep { waited($_, $now) > $timeout } @members : ();
  my @rejected = map { $_->{address} } @down;
  next if "@rejected" eq $told && (!@down || $now - $told_at < 1);
  reject(@rejected);
  close_connections_of_api_server($_->{address}) for grep { !$_->{is_rejected} } @down;
  $_->{is_rejected} = 0 for @members;
  $_->{is_rejected} = 1 for @down;
  warn @down ? "left out: @rejected\n" : "no member is left out\n" if "@rejected" ne $told;
  ($told, $told_at) = ("@rejected", $now);
}
