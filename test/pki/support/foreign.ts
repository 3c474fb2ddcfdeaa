import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { adoptCAs, caNames } from '../../../src/pki/cas.js'
import { validateForeignCAs } from '../../../src/pki/foreign-cas.js'

const rsa = 'genrsa -traditional 2048'

const caExtensions = [
  'basicConstraints=critical,CA:true',
  'keyUsage=critical,digitalSignature,keyCertSign',
]

/**
 * CAs as other tools generate them. Since Go 1.25, kubeadm's key identifier is no SHA-1 of the key.
 */
export const foreignCaKinds = {
  'RSA as PKCS#1, with its own key identifier': {
    key: rsa,
    extensions: [...caExtensions, `subjectKeyIdentifier=${'ab'.repeat(20)}`],
  },
  'RSA without key identifier': {
    key: rsa,
    extensions: [...caExtensions, 'subjectKeyIdentifier=none', 'authorityKeyIdentifier=none'],
  },
  'P-384 with its parameters in the file': {
    key: 'ecparam -genkey -name secp384r1',
    extensions: caExtensions,
  },
  'P-521': { key: 'ecparam -genkey -noout -name secp521r1', extensions: caExtensions },
  Ed25519: { key: 'genpkey -algorithm ed25519', extensions: caExtensions },
  'intermediate, with the root in its file': { key: rsa, extensions: caExtensions, hasRoot: true },
}

export const generateOpensslCa = (
  directory: string,
  kind: { key: string; extensions: string[]; hasRoot?: boolean },
) => {
  const cwd = mkdtempSync(join(directory, 'openssl-'))
  const openssl = (...args: string[]) =>
    execFileSync('openssl', args, { cwd, encoding: 'utf8', stdio: 'pipe' })

  const generate = (name: string, subject: string, extraArgs: string[]) => {
    writeFileSync(join(cwd, `${name}.key`), openssl(...kind.key.split(' ')))
    const extensionArgs = kind.extensions.flatMap((extension) => ['-addext', extension])
    const common = ['req', '-x509', '-new', '-config', '/dev/null', '-utf8', '-days', '100']

    openssl(
      ...common,
      '-key',
      `${name}.key`,
      '-subj',
      subject,
      '-out',
      `${name}.crt`,
      ...extensionArgs,
      ...extraArgs,
    )

    return readFileSync(join(cwd, `${name}.crt`), 'utf8')
  }

  const root = kind.hasRoot ? generate('root', '/CN=root', []) : ''
  const cert = generate(
    'ca',
    '/DC=example/C=DE/O=Müller+OU=IT/CN=kubernetes',
    root ? ['-CA', 'root.crt', '-CAkey', 'root.key'] : [],
  )

  return {
    cert: cert + root,
    root,
    key: readFileSync(join(cwd, 'ca.key'), 'utf8'),
    pub: openssl('pkey', '-in', 'ca.key', '-pubout'),
  }
}

/** kubeadm's certificate directory, with one CA for everything. */
export const buildKubeadmPkiFiles = ({
  cert,
  key,
  pub,
}: {
  cert: string
  key: string
  pub: string
}): Record<string, string> => ({
  ...Object.fromEntries(
    caNames.flatMap((name) => [
      [`${name}.crt`, cert],
      [`${name}.key`, key],
    ]),
  ),
  'sa.key': key,
  'sa.pub': pub,
})

export const adoptOpensslCa = async (dir: string, texts: Record<string, string>): Promise<void> => {
  const { files, unusable } = await validateForeignCAs(texts, caNames)
  if (unusable.length > 0) throw new Error(JSON.stringify(unusable))
  await adoptCAs(dir, files)
}
