#!/bin/sh
# Requests /readyz several times, each over a new connection, as the components of a node do. Runs
# over SSH on nodes.
# Prints for each request a line "try STATUS ERROR" and the certificates of the API server, which
# identify it:
# as PEM, or as a line "handshake HEX" with the Certificate message of TLS.
#   url       the API, as this node reaches it
#   ca        file with the CA of the cluster
#   tries     number of requests
#   timeout   of each, in seconds
: "${url:?}" "${ca:?}" "${tries:?}" "${timeout:?}"

# AppArmor's profile for curl denies the file, but not a pipe. curl reports a missing file by name.
ca_source=/dev/stdin
[ -s "$ca" ] || ca_source=$ca

request() {
  # shellcheck disable=SC2002 # A redirection would open the file.
  cat "$ca" 2> /dev/null |
    curl -q -s -o /dev/null --max-time "$timeout" --cacert "$ca_source" "$@" "$url/readyz"
}

# curl before 7.88 has no %{certs}, but its trace shows the handshake. A second connection for the
# certificate would not do, because the balancer can send it to another server.
request_with_trace() {
  { error=$(request -S --trace - -w '\nstatus %{http_code}\n' 2>&1 >&3); } 3>&1
  printf '%s\n' "$error"
}

summarize_trace() {
  awk '
    /^== Info:/ { in_certificate = /\(IN\), TLS handshake, Certificate \(11\)/ }
    /^(<=|=>) / && hex != "" { in_certificate = 0 }
    in_certificate && /^[0-9a-f]+: / { hex = hex substr($0, length($1) + 2, 48) }
    /^status / { status = $2 }
    sub(/^curl: \([0-9]+\) /, "") { error = $0 }
    END {
      gsub(/ /, "", hex)
      if (status != "") print "try " status " " error
      if (hex != "") print "handshake " hex
    }'
}

version=$(curl -q --version)
while [ "$tries" -gt 0 ]; do
  tries=$((tries - 1))
  case $version in
    'curl 7.88.'* | 'curl '[!7]*) request -w 'try %{http_code} %{errormsg}\n%{certs}\n' ;;
    *) request_with_trace | summarize_trace ;;
  esac
done

exit 0
