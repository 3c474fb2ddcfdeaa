import { readFile, stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { rootCertificates } from 'node:tls'
import { parseIniSection } from '../base/ini.js'
import { readOrEmpty } from '../base/read-or-empty.js'
import { fallBackTo } from '../base/trace.js'
import { findConnectProxy } from './proxy.js'

/** Address and credentials of an S3 server. */
export interface S3Access {
  /** `https://host:port`, or `http://` for a server in a private network. */
  endpoint: string
  region: string
  accessKeyId: string
  secretAccessKey: string
  /** Only for temporary credentials. */
  sessionToken?: string
  /** CA certificates that verify the server, PEM. */
  authorities: string
  /** The proxy through which the server is reached. */
  proxy?: URL
}

/** The endpoint and region in the settings of an AWS profile. Defaults to Amazon S3. */
export const getS3Server = ({
  region = 'us-east-1',
  endpoint_url,
}: Record<string, string>): Pick<S3Access, 'endpoint' | 'region'> => ({
  region,
  endpoint: (endpoint_url ?? `https://s3.${region}.amazonaws.com`).replace(/\/+$/, ''),
})

const systemCABundlePath = '/etc/ssl/certs/ca-certificates.crt'

/** Reads a file with secrets, which only its owner may read. A missing file is empty. */
const readSecretFile = async (path: string): Promise<string> => {
  const mode = await stat(path).then((file) => file.mode, fallBackTo(0))
  if (mode & 0o077) throw new Error(`other users can read ${path}; run chmod 600 ${path}`)
  return readOrEmpty(path)
}

/**
 * Reads address and credentials where other S3 tools read them: the variables
 * AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION, AWS_ENDPOINT_URL and
 * AWS_CA_BUNDLE, then the profile AWS_PROFILE in ~/.aws/credentials and ~/.aws/config. HTTPS_PROXY
 * and NO_PROXY select the proxy.
 */
export const findS3Access = async (env: NodeJS.ProcessEnv = process.env): Promise<S3Access> => {
  const profile = env.AWS_PROFILE || 'default'
  const credentialsFile = env.AWS_SHARED_CREDENTIALS_FILE || join(homedir(), '.aws', 'credentials')
  const hasEnvCredentials = Boolean(env.AWS_ACCESS_KEY_ID && env.AWS_SECRET_ACCESS_KEY)
  const configFile = env.AWS_CONFIG_FILE || join(homedir(), '.aws', 'config')
  const settings = {
    ...parseIniSection(await readOrEmpty(configFile), profile),
    ...(hasEnvCredentials ? {} : parseIniSection(await readSecretFile(credentialsFile), profile)),
  }

  const accessKeyId = hasEnvCredentials ? env.AWS_ACCESS_KEY_ID : settings.aws_access_key_id
  const secretAccessKey = hasEnvCredentials
    ? env.AWS_SECRET_ACCESS_KEY
    : settings.aws_secret_access_key
  const sessionToken = hasEnvCredentials ? env.AWS_SESSION_TOKEN : settings.aws_session_token
  if (!accessKeyId || !secretAccessKey) {
    throw new Error(
      `no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them to ${credentialsFile}`,
    )
  }

  const region = env.AWS_REGION || env.AWS_DEFAULT_REGION
  const address = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL
  const server = getS3Server({
    ...settings,
    ...(region ? { region } : {}),
    ...(address ? { endpoint_url: address } : {}),
  })

  const { endpoint } = server
  if (!/^https?:$/.test(URL.canParse(endpoint) ? new URL(endpoint).protocol : '')) {
    throw new Error(`${endpoint} is not an http:// or https:// address`)
  }

  const caBundlePath = env.AWS_CA_BUNDLE || settings.ca_bundle
  const proxy = findConnectProxy(new URL(endpoint), env)

  return {
    ...server,
    ...(proxy ? { proxy } : {}),
    accessKeyId,
    secretAccessKey,
    ...(sessionToken ? { sessionToken } : {}),
    authorities: caBundlePath
      ? await readFile(caBundlePath, 'utf8')
      : (await readOrEmpty(systemCABundlePath)) || rootCertificates.join('\n'),
  }
}
