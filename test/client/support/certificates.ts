import type { TlsIdentity } from '../../../src/client/transport.js'
import { lifetimes } from '../../../src/config/lifetimes.js'
import { generateCa, issueLeaf, type KeyPair } from '../../../src/pki/issue.js'

const day = 86_400_000

/** A temporary CA. Its certificates are valid for both ends of a connection. */
export class TestCa {
  private constructor(private readonly root: KeyPair) {}

  static async make(days = 1): Promise<TestCa> {
    return new TestCa(await generateCa('test CA', Date.now() + days * day - lifetimes.caMs))
  }

  get ca(): string {
    return this.root.cert
  }

  leaf(
    commonName: string,
    { dns = [], ip = [], group }: { dns?: string[]; ip?: string[]; group?: string } = {},
    days = 90,
  ): Promise<KeyPair> {
    const names = [...dns, ...ip]
    return issueLeaf(
      { commonName, organization: group, usages: ['server', 'client'], names },
      this.root,
      Date.now() + days * day - lifetimes.leafMs,
    )
  }

  async identity(commonName: string, group?: string): Promise<TlsIdentity> {
    return { ca: this.ca, ...(await this.leaf(commonName, { group })) }
  }
}
