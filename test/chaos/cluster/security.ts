/**
 * The TLS, SASL and ACL configuration of a chaos cluster. All nodes share one certificate, which two CAs sign in turn.
 */
import { X509Certificate } from 'node:crypto'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type ClientOptions } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { createCa, issueCertificate } from '../../../src/host/tls/issue.ts'
import { type FaultKind } from '../plan.ts'

/** The password of every user. */
export const password = 'chaos'

/** The interval at which nodes and clients must reauthenticate. */
export const reauthMsMax = 5000

const dayMs = 86_400_000

/** Whether a run with these faults needs a secured cluster. */
export function needsSecurity(kinds: ReadonlySet<FaultKind>): boolean {
  return kinds.has('renewal') || kinds.has('withdrawal')
}

export class ClusterSecurity {
  /** The directory with the nodes' certificate and CA files. */
  readonly directory: string
  readonly #hosts: readonly string[]
  /** The validity period is wider than any clock jump. */
  readonly #validity = { nowMs: Date.now() - 100 * dayMs, validMs: 200 * dayMs }
  #authorities = ['first', 'second'].map((name) => createCa({ name, ...this.#validity }))

  private constructor(directory: string, hosts: readonly string[]) {
    this.directory = directory
    this.#hosts = ['127.0.0.1', ...hosts]
  }

  /** `hosts` are the names and addresses at which nodes connect to each other. */
  static async open(parent: string, hosts: readonly string[]): Promise<ClusterSecurity> {
    const security = new ClusterSecurity(join(parent, 'certificates'), hosts)
    await mkdir(security.directory, { mode: 0o755 })
    await writeFile(join(security.directory, 'ca.pem'), security.caBundle())
    await security.renew()
    return security
  }

  /** Both CA certificates, as PEM. */
  caBundle(): string {
    return this.#authorities.map(({ certificate }) => certificate).join('')
  }

  /** The settings of a node that sees the certificate files in the given directory. */
  settings(directory: string): Readonly<Record<string, string>> {
    return {
      'listener.security.protocol.map': 'CLIENT:SASL_SSL,HOST:SASL_SSL,CONTROLLER:SASL_SSL',
      'ssl.keystore.location': join(directory, 'node.pem'),
      'ssl.truststore.location': join(directory, 'ca.pem'),
      'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password}";`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      'connections.max.reauth.ms': String(reauthMsMax),
    }
  }

  clientOptions(bootstrap: string, username: string): ClientOptions {
    return { bootstrap, tls: { ca: this.caBundle() }, sasl: { username, password } }
  }

  /** Replaces the nodes' certificate with one signed by the other CA, and returns its fingerprint. */
  async renew(): Promise<string> {
    this.#authorities = this.#authorities.toReversed()
    const issuer = present(this.#authorities[0], 'a CA')
    const { certificate, key } = issueCertificate(issuer, {
      name: 'node',
      hosts: this.#hosts,
      ...this.#validity,
    })
    const file = join(this.directory, 'node.pem')
    await writeFile(`${file}.new`, certificate + key)
    await rename(`${file}.new`, file)
    return new X509Certificate(certificate).fingerprint256
  }
}
