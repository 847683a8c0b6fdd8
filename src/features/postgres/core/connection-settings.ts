/**
 * Interprets a connection URL as libpq does, and so as `psql` does. A parameter comes from the URL, else from a service
 * file, else from its `PG…` variable. Errors never quote a value that may be part of a password.
 */

/** An invalid URL, variable or service file. */
export class ConnectionSettingsError extends Error {}

/** Each parameter with its environment variable. */
const variables = {
  host: 'PGHOST',
  hostaddr: 'PGHOSTADDR',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  service: 'PGSERVICE',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  fallback_application_name: '',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  keepalives: '',
  keepalives_idle: '',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  load_balance_hosts: 'PGLOADBALANCEHOSTS',
  require_auth: 'PGREQUIREAUTH',
  channel_binding: 'PGCHANNELBINDING',
  gssencmode: 'PGGSSENCMODE',
  sslmode: 'PGSSLMODE',
  sslnegotiation: 'PGSSLNEGOTIATION',
  sslrootcert: 'PGSSLROOTCERT',
  sslcrl: 'PGSSLCRL',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslpassword: '',
  sslcertmode: 'PGSSLCERTMODE',
  sslsni: 'PGSSLSNI',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
  // These two are checks that are not implemented, so they are rejected.
  sslcrldir: 'PGSSLCRLDIR',
  requirepeer: 'PGREQUIREPEER',
  // These change neither the server that is reached nor the protection of the connection.
  client_encoding: '',
  keepalives_interval: '',
  keepalives_count: '',
  tcp_user_timeout: '',
  sslcompression: '',
  krbsrvname: '',
  gsslib: '',
  gssdelegation: '',
} as const

type Name = keyof typeof variables
export type Parameters = Readonly<Partial<Record<Name, string>>>

const tlsVersions = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const
const sslModes = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const
const authMethods = ['password', 'md5', 'gss', 'sspi', 'scram-sha-256', 'oauth', 'none']

export interface Host {
  /** A name, an address, or the directory of a Unix socket. Empty for the default. */
  readonly name: string
  /** Replaces the lookup of `name`, if it is not empty. */
  readonly address: string
  readonly port: number
}

export interface ConnectionSettings {
  readonly parameters: Parameters
  readonly hosts: readonly Host[]
  readonly user: string
  readonly database: string
  readonly sslMode: (typeof sslModes)[number]
  readonly isDirectTls: boolean
  readonly sendsCertificate: boolean
  readonly tlsVersionMin: (typeof tlsVersions)[number]
  readonly tlsVersionMax: (typeof tlsVersions)[number]
  readonly channelBinding: 'disable' | 'prefer' | 'require'
  readonly allowedAuthMethods: readonly string[]
  /** Required of `transaction_read_only`. A connector always needs a primary. */
  readonly isReadOnly: boolean | undefined
  readonly isShuffled: boolean
  readonly timeoutMs: number
  readonly keepAliveMs: number | undefined
}

function reject(message: string): never {
  throw new ConnectionSettingsError(message)
}

function isName(name: string): name is Name {
  return Object.hasOwn(variables, name)
}

const malformed =
  'the database must be a URL such as postgres://app@db.example.com:5432/shop, with special characters percent-encoded'

function decode(text: string): string {
  try {
    return text.includes('%00') ? reject(malformed) : decodeURIComponent(text)
  } catch {
    return reject(malformed)
  }
}

/** An `@` after the first is rejected, because it shows a password that was not encoded. */
export function parseUrl(url: string): Parameters {
  const [, user = '', password = '', authority = '', path = '', query = ''] =
    /^postgres(?:ql)?:\/\/(?:([^:@/]*)(?::([^@/]*))?@)?([^@/?]*)(?:\/([^@?]*))?(?:\?(.*))?$/.exec(
      url,
    ) ?? reject(malformed)
  const hosts = authority
    .split(',')
    .map((one) => /^(?:\[([^\]]+)\]|([^:[]*))(?::(\d*))?$/.exec(one) ?? reject(malformed))
  const parts = {
    user,
    password,
    host: hosts.map((match) => match[1] ?? match[2]).join(),
    port: hosts.map((match) => match[3]).join(),
    dbname: path,
  }
  const parameters: Partial<Record<Name, string>> = {}
  for (const [name, value] of Object.entries(parts))
    if (isName(name) && value !== '') parameters[name] = decode(value)
  for (const pair of query === '' ? [] : query.replace(/&$/, '').split('&')) {
    const parsed =
      /^([^=]*)=([^=]*)$/.exec(pair === 'ssl=true' ? 'sslmode=require' : pair) ?? reject(malformed)
    const name = decode(parsed[1] ?? '')
    if (!isName(name))
      reject(
        query.includes('@')
          ? malformed
          : `the database URL has the unknown parameter ${name}. Remove it`,
      )
    parameters[name] = decode(parsed[2] ?? '')
  }
  return parameters
}

export function parametersOfEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): Parameters {
  return Object.fromEntries(
    Object.entries(variables).flatMap(([name, variable]) => {
      const value = environment[variable]
      return value === undefined ? [] : [[name, value]]
    }),
  )
}

/** The section of a `pg_service.conf`, or undefined if the file lacks it. */
export function parametersOfService(file: string, service: string): Parameters | undefined {
  const lines = file.split('\n').map((line) => line.trim())
  const start = lines.indexOf(`[${service}]`)
  if (start === -1) return undefined
  const parameters: Partial<Record<Name, string>> = {}
  for (const line of lines.slice(start + 1)) {
    if (line.startsWith('[')) break
    if (line === '' || line.startsWith('#')) continue
    const [, name = '', value = ''] = /^([^=]*)=(.*)$/.exec(line) ?? []
    if (!isName(name) || name === 'service')
      reject(
        `the PostgreSQL service ${service} has a line that is not PARAMETER=VALUE with a known parameter. Correct it`,
      )
    parameters[name] ??= value
  }
  return parameters
}

/** The first entry of a `.pgpass` file that matches host, port, database and user. */
export function passwordOfFile(file: string, wanted: readonly string[]): string | undefined {
  const field = String.raw`((?:\\.|[^:\\])*)`
  const entry = new RegExp(`^(?!#)${[field, field, field, field, field].join(':')}`)
  const unescaped = (text = ''): string => text.replaceAll(/\\(.)/g, '$1')
  for (const line of file.split(/\r?\n/)) {
    const fields = entry.exec(line)?.slice(1)
    if (
      fields !== undefined &&
      wanted.every((value, at) => fields[at] === '*' || unescaped(fields[at]) === value)
    )
      return unescaped(fields[4])
  }
  return undefined
}

export function settingsOf(given: Parameters, systemUser: () => string): ConnectionSettings {
  const parameters: Parameters = Object.fromEntries(
    Object.entries(given).filter(([, value]) => value !== ''),
  )
  const choose = <T extends string>(name: Name, choices: readonly T[], otherwise: T): T =>
    choices.find((choice) => choice === (parameters[name] ?? otherwise)) ??
    reject(`${labelOf(name)} is ${parameters[name] ?? ''}, it must be one of ${choices.join(', ')}`)
  for (const name of ['sslcrldir', 'requirepeer'] as const)
    if (name in parameters) reject(`${labelOf(name)} is not supported. Remove it`)
  choose('gssencmode', ['disable', 'prefer'], 'prefer')
  const hasSystemRoots = parameters.sslrootcert === 'system'
  const sslMode = hasSystemRoots
    ? choose('sslmode', ['verify-full'], 'verify-full')
    : choose('sslmode', sslModes, 'prefer')
  const isDirectTls = choose('sslnegotiation', ['postgres', 'direct'], 'postgres') === 'direct'
  if (isDirectTls && sslModes.indexOf(sslMode) < sslModes.indexOf('require'))
    reject('sslnegotiation=direct needs sslmode=require, verify-ca or verify-full')
  const target = choose(
    'target_session_attrs',
    ['any', 'read-write', 'read-only', 'primary', 'prefer-standby'],
    'any',
  )
  const user = parameters.user ?? systemUser()
  return {
    parameters,
    hosts: hostsOf(parameters),
    user,
    database: parameters.dbname ?? user,
    sslMode,
    isDirectTls,
    sendsCertificate: choose('sslcertmode', ['disable', 'allow'], 'allow') === 'allow',
    tlsVersionMin: choose('ssl_min_protocol_version', tlsVersions, 'TLSv1.2'),
    tlsVersionMax: choose('ssl_max_protocol_version', tlsVersions, 'TLSv1.3'),
    channelBinding: choose('channel_binding', ['disable', 'prefer', 'require'], 'prefer'),
    allowedAuthMethods: allowedMethodsOf(parameters.require_auth),
    isReadOnly: target.startsWith('read-') ? target === 'read-only' : undefined,
    isShuffled: choose('load_balance_hosts', ['disable', 'random'], 'disable') === 'random',
    timeoutMs: durationMsOf(parameters, 'connect_timeout') ?? 15_000,
    keepAliveMs:
      parameters.keepalives === '0'
        ? undefined
        : (durationMsOf(parameters, 'keepalives_idle') ?? 10_000),
  }
}

function labelOf(name: Name): string {
  return variables[name] === '' ? name : `${name} (${variables[name]})`
}

/** Undefined selects the default. */
function durationMsOf(parameters: Parameters, name: Name): number | undefined {
  const text = parameters[name]?.trim() ?? '0'
  if (!/^[+-]?\d{1,6}$/.test(text))
    reject(`${labelOf(name)} is ${text}, it must be a number of seconds`)
  return Number(text) > 0 ? Number(text) * 1000 : undefined
}

function hostsOf({ host, hostaddr, port = '' }: Parameters): readonly Host[] {
  const [names, addresses, ports] = [host?.split(','), hostaddr?.split(','), port.split(',')]
  const { length } = addresses ?? names ?? ['']
  if ((names?.length ?? length) !== length || (ports.length !== 1 && ports.length !== length))
    reject(
      'host, hostaddr and port have different numbers of entries. Give one port, or one for each host',
    )
  return Array.from({ length }, (_, at) => {
    const text = ports[at] ?? port
    const number = text === '' ? 5432 : Number(text)
    if (!/^\d*$/.test(text) || number < 1 || number > 65_535)
      reject(`${labelOf('port')} must be an integer from 1 to 65535`)
    return { name: names?.[at] ?? '', address: addresses?.[at] ?? '', port: number }
  })
}

function allowedMethodsOf(list: string | undefined): readonly string[] {
  if (list === undefined) return authMethods
  const isNegated = list.startsWith('!')
  const listed = list.split(',').map((one) => (isNegated ? /^!(.*)/.exec(one)?.[1] : one) ?? '')
  if (!listed.every((one) => authMethods.includes(one)))
    reject(
      `${labelOf('require_auth')} is ${list}, it must list some of ${authMethods.join(', ')}, each or none with !`,
    )
  return authMethods.filter((one) => listed.includes(one) !== isNegated)
}

/** How a server has asked a connection to authenticate. */
export interface Authentication {
  readonly method: 'none' | 'password' | 'md5' | 'scram-sha-256'
  readonly hasChannelBinding: boolean
  /** Whether it uses TLS, the loopback interface or a Unix socket. */
  readonly isPrivate: boolean
}

/** Why a connection must not authenticate in this way. */
export function authenticationProblemOf(
  { allowedAuthMethods, channelBinding, sslMode }: ConnectionSettings,
  { method, hasChannelBinding, isPrivate }: Authentication,
): string | undefined {
  if (!allowedAuthMethods.includes(method))
    return `the server uses the authentication method ${method}, which require_auth does not allow`
  if (channelBinding === 'require' && !hasChannelBinding)
    return 'channel_binding is require, but the server does not use SCRAM with TLS'
  return method === 'password' && !isPrivate && sslMode !== 'disable'
    ? 'the server requests the password in plain text on a connection without TLS. Enable TLS or scram-sha-256 on the server or, to send it unencrypted, add sslmode=disable to the URL'
    : undefined
}
