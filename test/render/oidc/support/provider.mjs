// An OpenID provider, and a client that logs in there as a browser would. provider.ts starts it.
// Arguments: address, certificate, key. Prints the issuer. Then responds to each line `CLIENT NAME`
// with an ID token. Exits when stdin closes.
import { createHash, generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { createInterface } from 'node:readline'
import Provider from 'oidc-provider'

const [address, cert, key] = process.argv.slice(2)
const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) })
await once(server.listen(0, address), 'listening')
const issuer = `https://${address}:${server.address().port}`
/** Nothing requests it: the login ends at the redirect. */
const redirect = 'http://localhost:8000/'
const ttlSeconds = 6 * 3600

const provider = new Provider(issuer, {
  clients: ['kubernetes', 'wiki'].map((client_id) => ({
    client_id,
    redirect_uris: [redirect],
    token_endpoint_auth_method: 'none',
  })),
  jwks: {
    keys: [
      generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }),
    ],
  },
  cookies: { keys: [randomBytes(32).toString('hex')] },
  claims: { email: ['email', 'email_verified'], groups: ['groups'] },
  conformIdTokenClaims: false,
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: `${sub}@corp.example`, email_verified: true, groups: ['dev'] }),
  }),
  ttl: {
    AccessToken: ttlSeconds,
    Grant: ttlSeconds,
    IdToken: ttlSeconds,
    Interaction: ttlSeconds,
    Session: ttlSeconds,
  },
})

server.on('request', provider.callback())

/** The authorization code flow with PKCE, through the provider's own forms. */
const logIn = async (client_id, login) => {
  const cookies = new Map()

  const visit = async (url, form) => {
    const headers = { cookie: [...cookies.values()].join('; ') }
    const response = await fetch(url, {
      redirect: 'manual',
      headers,
      ...(form && { method: 'POST', body: new URLSearchParams(form) }),
    })

    for (const [pair] of response.headers.getSetCookie().map((line) => line.split(';'))) {
      cookies.set(pair.split('=')[0], pair)
    }

    const [location, text] = [response.headers.get('location'), await response.text()]
    if (!location) throw new Error(`${url} responded with ${response.status}: ${text}`)

    return new URL(location, issuer)
  }

  const code_verifier = randomBytes(32).toString('base64url')
  const code_challenge = createHash('sha256').update(code_verifier).digest('base64url')
  const client = { client_id, redirect_uri: redirect }

  const query = {
    ...client,
    response_type: 'code',
    scope: 'openid email groups',
    code_challenge,
    code_challenge_method: 'S256',
  }

  let page = await visit(`${issuer}/auth?${new URLSearchParams(query)}`)
  for (const form of [{ prompt: 'login', login, password: 'any' }, { prompt: 'consent' }]) {
    page = await visit(await visit(page, form))
  }

  const body = new URLSearchParams({
    ...client,
    grant_type: 'authorization_code',
    code: page.searchParams.get('code'),
    code_verifier,
  })

  const tokens = await (await fetch(`${issuer}/token`, { method: 'POST', body })).json()
  if (!tokens.id_token) throw new Error(`no token after ${page}: ${JSON.stringify(tokens)}`)

  return tokens.id_token
}

console.log(`response ${issuer}`)

for await (const line of createInterface(process.stdin)) {
  console.log(`response ${await logIn(...line.split(' '))}`)
}

process.exit()
