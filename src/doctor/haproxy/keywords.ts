// The keywords of haproxy 1.5 to 3.4.

const toSet = (words: string): ReadonlySet<string> => new Set(words.trim().split(/\s+/))

export const proxySections = toSet('defaults frontend backend listen')

export const otherSections =
  toSet(`global acme cache crt-store fcgi-app healthcheck http-errors log-forward log-profile mailers namespace_list
  peers program resolvers ring traces userlist`)

export const proxyKeywords =
  toSet(`acl backlog balance be-unpublished bind capture clitcpka-cnt clitcpka-idle clitcpka-intvl compression cookie
  crt declare default default-server default_backend description disabled dispatch dynamic-cookie-key email-alert enabled error-log-format
  errorfile errorfiles errorloc errorloc302 errorloc303 external-check filter filter-sequence force-be-switch force-persist fullconn guid
  hash-balance-factor hash-preserve-affinity hash-type http-after-response http-check http-error http-request http-response http-reuse
  http-send-name-header id ignore-persist load-server-state-from-file log log-format log-format-sd log-steps log-tag max-keep-alive-queue
  max-session-srv-conns maxconn mode monitor monitor-uri no option persist quic-initial rate-limit redirect retries retry-on server
  server-state-file-name server-template source srvtcpka-cnt srvtcpka-idle srvtcpka-intvl ssl-f-use stats stick stick-table tcp-check
  tcp-request tcp-response timeout transparent unique-id-format unique-id-header use-fcgi-app use-server use_backend`)

export const options =
  toSet(`abortonclose accept-invalid-http-request accept-invalid-http-response accept-unsafe-violations-in-http-request
  accept-unsafe-violations-in-http-response allbackups checkcache clitcpka contstats disable-h2-upgrade dontlog-normal dontlognull
  external-check forceclose forwarded forwardfor h1-case-adjust-bogus-client h1-case-adjust-bogus-server http-buffer-request
  http-drop-request-trailers http-drop-response-trailers http-ignore-probes http-keep-alive http-no-delay http-pretend-keepalive
  http-restrict-req-hdr-names http-server-close http-tunnel http-use-htx http-use-proxy-header http_proxy httpchk httpclose httplog httpslog
  idle-close-on-response independant-streams independent-streams ldap-check log-health-checks log-separate-errors logasap mysql-check
  nolinger originalto persist pgsql-check prefer-last-server redis-check redispatch smtpchk socket-stats splice-auto splice-request
  splice-response spop-check srvtcpka ssl-hello-chk tcp-check tcp-smart-accept tcp-smart-connect tcpka tcplog transparent use-small-buffers`)

export const timeouts = toSet(
  'check client client-fin client-hs connect http-keep-alive http-request queue server server-fin tarpit tunnel',
)

export const modes = toSet('tcp http health log spop haterm cli')

export const algorithms = toSet(
  'roundrobin static-rr leastconn first source uri url_param hdr random rdp-cookie hash log-hash sticky',
)

/** Options of `server` and `default-server` that take a value. */
export const serverValues =
  toSet(`addr agent-addr agent-inter agent-port agent-send alpn ca-file cc check-alpn check-pool-conn-name check-proto
  check-sni ciphers ciphersuites client-sigalgs cookie crl-file crt curves downinter error-limit fall fastinter from guid hash-key healthcheck id
  idle-ping init-addr init-state inter interface ktls log-bufsize log-proto max-reuse maxconn maxqueue minconn name namespace npn observe on-error
  on-marked-down on-marked-up pool-conn-name pool-low-conn pool-max-conn pool-purge-delay port proto proxy-v2-options quic-cc-algo redir
  resolve-net resolve-opts resolve-prefer resolvers rise set-proxy-v2-tlv-fmt shard sigalgs slowstart sni socks4 source ssl-max-ver ssl-min-ver
  tcp-md5sig tcp-ut track usesrc verify verifyhost weight ws`)

/** Server options without a value. Many have an opposite with `no-`. */
export const serverFlags =
  toSet(`agent-check allow-0rtt backup check check-reuse-pool check-send-proxy check-sni-auto check-ssl check-via-socks4
  disabled enabled force-sslv3 force-tlsv10 force-tlsv11 force-tlsv12 force-tlsv13 non-stick renegotiate send-proxy send-proxy-v2
  send-proxy-v2-ssl send-proxy-v2-ssl-cn sni-auto ssl ssl-reuse sslv3 stick strict-maxconn tfo tls-tickets tlsv10 tlsv11 tlsv12 tlsv13`)

/** Keywords removed in haproxy 2.1, with their replacements. */
export const renamedKeywords: ReadonlyMap<string, readonly string[]> = new Map([
  ['contimeout', ['timeout', 'connect']],
  ['clitimeout', ['timeout', 'client']],
  ['srvtimeout', ['timeout', 'server']],
  ['redispatch', ['option', 'redispatch']],
  ['redisp', ['option', 'redispatch']],
])

/** The first version that refuses a keyword. */
export const getRemovalVersion = (keyword: string): string | undefined => {
  if (
    renamedKeywords.has(keyword) ||
    /^(block|(req|rsp)i?(add|allow|del|deny|pass|rep|tarpit|setbe))$/.test(keyword)
  ) {
    return '2.1'
  }

  if (keyword === 'appsession') return '1.6'
  if (keyword === 'monitor-net') return '2.3'
  if (keyword === 'bind-process') return '2.7'

  return keyword === 'grace' || keyword === 'nbproc' ? '2.5' : undefined
}
