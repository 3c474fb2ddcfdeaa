// Recognises kubeadm's default Corefile, optionally with custom upstreams and stub domains. The
// patterns match the text after comments are removed and whitespace is collapsed.

const servers = String.raw`(\d[\d.: ]*\d)`
const limit = String.raw`(?: \{ max_concurrent 1000 \})?`

/** A stub domain block, as in the Kubernetes documentation. */
const stubBlock = new RegExp(
  String.raw`(?<=^|\} )([a-z][\w.-]*):53 \{ errors cache 30 forward \. ${servers} \} ?`,
  'g',
)

/** kubeadm's Corefile. Clusters from earlier releases have no block after `cache`. */
const kubeadmCorefile = new RegExp(
  [
    String.raw`^\.:53 \{ errors health \{ lameduck 5s \} ready`,
    String.raw`kubernetes (\S+) in-addr\.arpa ip6\.arpa \{ pods insecure fallthrough in-addr\.arpa ip6\.arpa ttl 30 \}`,
    String.raw`prometheus :9153 forward \. (?:/etc/resolv\.conf|${servers})${limit}`,
    String.raw`cache 30(?: \{ disable success \1 disable denial \1 \})? loop reload loadbalance \}$`,
  ].join(' '),
)

/** The fields of `spec.dns` for a Corefile. Undefined if it has more than they express. */
export const corefileSettings = (
  text: string,
  dnsDomain: string,
): { upstreams?: string[]; stubDomains?: Record<string, string[]> } | undefined => {
  const normalized = text.replace(/#.*/g, '').replace(/\s+/g, ' ').trim()
  const stubs = [...normalized.matchAll(stubBlock)].map(([, domain = '', addresses = '']) => [
    domain,
    addresses.split(' '),
  ])
  const [, domain, upstreams] = kubeadmCorefile.exec(normalized.replace(stubBlock, '').trim()) ?? []
  if (domain !== dnsDomain) return undefined

  return {
    ...(upstreams ? { upstreams: upstreams.split(' ') } : {}),
    ...(stubs.length > 0 ? { stubDomains: Object.fromEntries(stubs) } : {}),
  }
}
