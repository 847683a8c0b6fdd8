/**
 * `sluice cert …`: creates a certificate authority (CA) and certificates in one directory, for development and tests.
 */
import { X509Certificate } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type Command } from 'commander'
import { subjectOf } from '../../../../protocol/core/certificate/distinguished-name.ts'
import { commandLine } from '../../../../base/command-line.ts'
import { type IssuedCertificate, createCa, issueCertificate } from '../../../../host/tls/issue.ts'
import { CertificateError } from '../../../../host/tls/keystore.ts'
import { CommandError } from '../../../operations/failure.ts'
import { collect, Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

interface CertOptions {
  readonly dir: string
  readonly days: string
}

const help = `
The CA key is not encrypted, and certificates cannot be revoked. In production, use your organisation's CA.

Examples:
  sluice cert ca                                         # writes certs/ca.pem and certs/ca.key
  sluice cert issue node-1 --host 10.0.0.1 --host node-1.example.com
  sluice cert issue ann                                  # client certificate for User:CN=ann`

const dayMs = 86_400_000

export function addCommand(program: Command): void {
  const cert = program
    .command('cert')
    .description('Create TLS certificates for development and tests.')
    .addHelpText('after', help)
  cert
    .command('ca')
    .description('Create a certificate authority (CA): certificate ca.pem and signing key ca.key')
    .option('--dir <dir>', 'output directory', 'certs')
    .option('--name <text>', 'common name of the CA', 'Sluice authority')
    .option('--days <count>', 'validity period in days', '3650')
    .action(writeCa)
  cert
    .command('issue <name>')
    .description('Create or renew NAME.pem, which holds a certificate and its key')
    .option('--dir <dir>', 'directory of the CA and of the new file', 'certs')
    .option('--host <name>', 'host name or IP address of the node (repeatable)', collect)
    .option('--days <count>', 'validity period in days', '365')
    .action(issue)
}

function writeCa(options: CertOptions & { readonly name: string }, command: Command): void {
  const [file, keyFile] = caFiles(options)
  const taken = [file, keyFile].find((path) => existsSync(path))
  if (taken !== undefined)
    throw new CommandError(
      'FAILED',
      `${taken} already exists, and certificates may depend on it. Use another --dir.`,
    )
  const issued = withUsageError(() => createCa({ name: options.name, ...validityOf(options) }))
  mkdirSync(options.dir, { recursive: true })
  writeFileSync(keyFile, issued.key, { mode: 0o600, flag: 'wx' })
  writeFileSync(file, issued.certificate, { flag: 'wx' })
  const { until } = describe(issued)
  const text = `The CA is valid until ${until}. Distribute ${file} to nodes and clients, and keep ${keyFile} private.`
  Shell.of(command).printResult({ file, keyFile, until }, text)
}

function issue(
  name: string,
  options: CertOptions & { readonly host?: readonly string[] },
  command: Command,
): void {
  if (!/^[\p{L}\p{N}_][\p{L}\p{N}_.@ -]*$/u.test(name) || name.toLowerCase() === 'ca')
    throw new CommandError(
      'USAGE',
      `Invalid certificate name '${name}'. It is also a file name: use letters, digits and _ . @ -, and do not use ca.`,
    )
  const [trusted, keyFile] = caFiles(options)
  if (!existsSync(trusted) || !existsSync(keyFile))
    throw new CommandError(
      'FAILED',
      `${resolve(options.dir)} has no ca.pem and ca.key. Specify their directory with --dir, or create them: ${commandLine('cert ca', [], { dir: options.dir })}`,
    )
  const issuer = { certificate: readFileSync(trusted, 'utf8'), key: readFileSync(keyFile, 'utf8') }
  const file = resolve(options.dir, `${name}.pem`)
  const hosts = options.host ?? hostsIn(file)
  const issued = withUsageError(() =>
    issueCertificate(issuer, { name, hosts, ...validityOf(options) }),
  )
  // Replace the file atomically, because a running node may read it at any time.
  rmSync(`${file}.new`, { force: true })
  writeFileSync(`${file}.new`, issued.certificate + issued.key, { mode: 0o600 })
  renameSync(`${file}.new`, file)
  const { principal, until } = describe(issued)
  const use =
    hosts.length === 0
      ? 'It has no host names, so it is a client certificate.'
      : `It is valid for ${hosts.join(', ')}.`
  const text = `${file} holds the certificate and key of ${principal}, valid until ${until}. ${use}`
  Shell.of(command).printResult({ file, principal, hosts, until }, text)
}

function caFiles({ dir }: CertOptions): readonly [certificate: string, key: string] {
  return [resolve(dir, 'ca.pem'), resolve(dir, 'ca.key')]
}

/** The host names of the certificate that is being renewed. Empty if there is no such certificate. */
function hostsIn(file: string): readonly string[] {
  try {
    const names = new X509Certificate(readFileSync(file)).subjectAltName?.split(', ') ?? []
    return names.flatMap((name) => /^(?:DNS|IP Address):(.*)$/.exec(name)?.[1] ?? [])
  } catch {
    return []
  }
}

function validityOf({ days }: CertOptions): { readonly nowMs: number; readonly validMs: number } {
  return {
    nowMs: Date.now(),
    validMs: dayMs * parseInteger(days, { what: '--days', min: 1, max: 36_500 }),
  }
}

function describe({ certificate }: IssuedCertificate): {
  readonly principal: string
  readonly until: string
} {
  const { raw, validToDate } = new X509Certificate(certificate)
  return { principal: `User:${subjectOf(raw)}`, until: validToDate.toISOString() }
}

function withUsageError(make: () => IssuedCertificate): IssuedCertificate {
  try {
    return make()
  } catch (cause) {
    throw cause instanceof CertificateError ? new CommandError('USAGE', cause.message) : cause
  }
}
