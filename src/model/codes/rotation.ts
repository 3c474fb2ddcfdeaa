import type { CodeEntries } from '../problem.js'

/** Q416: CA rotation. */
export const rotationCodes = {
  'Q4160 authorities-not-replaceable': {
    title: 'Certificate authorities cannot be rotated',
    message:
      'quorate cannot rotate the certificate authorities of {cluster}: {reason}; nothing was changed',
    remedy: 'renew certificates with the same keys: quorate certs renew',
    explain: `quorate rotates the CAs of clusters whose control planes run on their own machines.
The CA of your own etcd (spec.etcd.external) belongs to the tools with which you operate that
etcd.`,
    exit: 1,
  },
  'Q4161 rotation-unfinished': {
    title: 'Another CA rotation is unfinished',
    message: 'the rotation of {names} was interrupted',
    remedy: 'finish it first: quorate certs rotate-ca',
    explain: `An interrupted rotation is safe: all machines trust the previous and the new CA.
Without --only, quorate certs rotate-ca continues it.`,
    exit: 1,
  },
  'Q4162 former-authority-in-use': {
    title: 'Certificates of the previous CA in use',
    message: 'the previous certificate authority signed {files}',
    remedy:
      'on {machine}, renew or delete these files, and restart the containers of these processes. Then run quorate certs rotate-ca again; it continues',
    explain: `quorate has renewed all certificates that it manages. If the cluster no longer trusted
the previous CA, clients that use these files would lose access. Until then, the cluster trusts
both.

A container that mounts admin.conf, as kube-vip does, keeps the previous file until it restarts. To
restart it, end its process: quorate ssh NAME -- kill PID. Wait for it before the next machine,
because its address may move.`,
    exit: 1,
  },
} satisfies CodeEntries
