/**
 * Creates certificates for tests with openssl, as an operator would. They are deleted with the directory of their CA.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export interface CertificateOptions {
  /** The subject in openssl's syntax, such as `/CN=alice`. */
  readonly subject: string
  /** The subject alternative names. Default: localhost and 127.0.0.1. */
  readonly hosts?: string
  /** The validity period. Default: 2. Use -1 for an expired certificate. */
  readonly days?: number
  /** More lines of openssl's extension file, such as `extendedKeyUsage=serverAuth`. */
  readonly extensions?: readonly string[]
}

/** A certificate authority in a temporary directory, which is removed on disposal. */
export class TestCa {
  readonly dir = mkdtempSync(join(tmpdir(), 'sluice-certificates-'))
  readonly file = join(this.dir, 'ca.pem')
  readonly #key = join(this.dir, 'ca.key')

  constructor(name = 'test authority') {
    const options = ['-keyout', this.#key, '-out', this.file, '-days', '2', '-subj', `/CN=${name}`]
    openssl(['req', '-x509', ...newKey, ...options])
  }

  get text(): string {
    return readFileSync(this.file, 'utf8')
  }

  /** Creates or replaces a PEM file with a certificate and its private key, and returns its path. */
  issue(name: string, options: CertificateOptions): string {
    const { subject, hosts = 'DNS:localhost,IP:127.0.0.1', days = 2 } = options
    const [file, key, request, names] = ['pem', 'key', 'csr', 'cnf'].map((extension) =>
      join(this.dir, `${name}.${extension}`),
    ) as [string, string, string, string]
    openssl(['req', ...newKey, '-keyout', key, '-out', request, '-utf8', '-subj', subject])
    writeFileSync(names, [`subjectAltName=${hosts}`, ...(options.extensions ?? []), ''].join('\n'))
    const certificate = openssl([
      ...['x509', '-req', '-in', request, '-CA', this.file, '-CAkey', this.#key],
      ...['-set_serial', String(Date.now()), '-days', String(days), '-extfile', names],
    ])
    writeFileSync(file, `${certificate}${readFileSync(key, 'utf8')}`)
    return file
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true })
  }
}

const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']

function openssl(args: readonly string[]): string {
  return execFileSync('openssl', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}
