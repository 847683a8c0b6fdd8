/** Reads the environment and the files that a connection URL refers to, from the places where libpq looks for them. */
import { readFile, stat } from 'node:fs/promises'
import { isIP } from 'node:net'
import { homedir, userInfo } from 'node:os'
import { join } from 'node:path'
import {
  checkServerIdentity,
  type ConnectionOptions,
  createSecureContext,
  type PeerCertificate,
} from 'node:tls'
import {
  type ConnectionSettings,
  ConnectionSettingsError,
  type Host,
  type Parameters,
  parametersOfEnvironment,
  parametersOfService,
  parseUrl,
  passwordOfFile,
  settingsOf,
} from '../core/connection-settings.ts'
import { type DatabaseOptions } from './options.ts'

/** Undefined if the file does not exist. */
async function readOptional(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8')
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(String(Reflect.get(Object(cause), 'code')))) return undefined
    throw new ConnectionSettingsError(`${path} cannot be read: ${String(cause)}`)
  }
}

export async function readSettings({
  database,
  password,
}: DatabaseOptions): Promise<ConnectionSettings> {
  const url = parseUrl(database)
  const environment = parametersOfEnvironment(process.env)
  const service = url.service ?? environment.service
  return settingsOf(
    {
      ...environment,
      ...(service !== undefined && (await readService(service))),
      ...url,
      ...(password !== undefined && { password }),
    },
    () => userInfo().username,
  )
}

async function readService(service: string): Promise<Parameters> {
  const { PGSERVICEFILE: file, PGSYSCONFDIR: directory = '/etc/postgresql-common' } = process.env
  const paths = [file ?? join(homedir(), '.pg_service.conf'), join(directory, 'pg_service.conf')]
  for (const path of paths) {
    const parameters = parametersOfService((await readOptional(path)) ?? '', service)
    if (parameters !== undefined) return parameters
  }
  throw new ConnectionSettingsError(
    `the PostgreSQL service ${service} is in neither ${paths.join(' nor ')}. Correct service (PGSERVICE), or set PGSERVICEFILE`,
  )
}

export async function readPassword(settings: ConnectionSettings, host: Host): Promise<string> {
  const { password, passfile = join(homedir(), '.pgpass') } = settings.parameters
  if (password !== undefined) return password
  const name = [host.name, host.address].find((one) => one !== '') ?? 'localhost'
  const wanted = [name, String(host.port), settings.database, settings.user]
  const found = passwordOfFile((await readOptional(passfile)) ?? '', wanted)
  if (found === undefined)
    throw new ConnectionSettingsError(
      'the server requests a password. Set PGPASSWORD, or use --database-password-file',
    )
  if (process.platform !== 'win32' && ((await stat(passfile)).mode & 0o077) !== 0)
    throw new ConnectionSettingsError(
      `other users have access to ${passfile}. Run: chmod 600 ${passfile}`,
    )
  return found
}

/** A root certificate that exists is used in every mode. Without one, `verify-full` uses the CAs of Node.js. */
export async function readTlsOptions(
  settings: ConnectionSettings,
  host: Host,
): Promise<ConnectionOptions> {
  const { parameters, sslMode } = settings
  const { sslrootcert, sslcrl, sslcert, sslkey, sslpassword, sslsni = '1' } = parameters
  const pathOf = (given: string | undefined, name: string): string =>
    given ?? join(homedir(), '.postgresql', name)
  const rootPath = pathOf(sslrootcert, 'root.crt')
  const ca = sslrootcert === 'system' ? undefined : await readOptional(rootPath)
  const hasPublicRoots = sslMode === 'verify-full' && (sslrootcert ?? 'system') === 'system'
  if (ca === undefined && sslMode.startsWith('verify') && !hasPublicRoots)
    throw new ConnectionSettingsError(
      `sslmode is ${sslMode}, but the root certificate ${rootPath} does not exist. Name the server's CA with sslrootcert`,
    )
  const crl = ca === undefined ? undefined : await readOptional(pathOf(sslcrl, 'root.crl'))
  const cert = settings.sendsCertificate
    ? await readOptional(pathOf(sslcert, 'postgresql.crt'))
    : undefined
  const keyPath = pathOf(sslkey, 'postgresql.key')
  const key = cert === undefined ? undefined : await readOptional(keyPath)
  if (cert !== undefined && key === undefined)
    throw new ConnectionSettingsError(
      `the key ${keyPath} of the client certificate does not exist. Name it with sslkey`,
    )
  const name = host.name === '' && host.address === '' ? 'localhost' : host.name
  return {
    secureContext: secureContextOf({
      ca,
      crl: crl?.split(/(?<=-----END X509 CRL-----)/).filter((one) => one.includes('BEGIN')),
      cert,
      key,
      passphrase: sslpassword,
      minVersion: settings.tlsVersionMin,
      maxVersion: settings.tlsVersionMax,
    }),
    rejectUnauthorized: ca !== undefined || hasPublicRoots,
    checkServerIdentity: (_, peer) =>
      sslMode === 'verify-full' ? identityErrorOf(name, peer) : undefined,
    ...(sslsni.startsWith('1') && name !== '' && isIP(name) === 0 && { servername: name }),
  }
}

function secureContextOf(options: ConnectionOptions): ReturnType<typeof createSecureContext> {
  try {
    return createSecureContext(options)
  } catch (cause) {
    throw new ConnectionSettingsError(
      `the TLS files cannot be used: ${String(cause)}. Check sslcert, sslkey, sslpassword and sslcrl`,
    )
  }
}

/** Unlike Node.js, libpq also looks for an IP address among the DNS names, and in the common name. */
function identityErrorOf(name: string, peer: PeerCertificate): Error | undefined {
  const alternatives = peer.subjectaltname?.split(', ') ?? []
  const hasAddresses = alternatives.some((one) => one.startsWith('IP Address:'))
  const isListed =
    alternatives.includes(`DNS:${name}`) || (!hasAddresses && peer.subject.CN === name)
  return isIP(name) !== 0 && isListed ? undefined : checkServerIdentity(name, peer)
}
