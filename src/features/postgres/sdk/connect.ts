/**
 * Opens a connection as libpq does: it tries each address of each host, with and without TLS as `sslmode` says. It is
 * the only module that loads the driver. Unlike libpq it skips standbys, on which no connector can work.
 */
/* eslint-disable no-restricted-properties -- this `connection` is the driver's, not the SDK's */
import { lookup } from 'node:dns/promises'
import { existsSync } from 'node:fs'
import { Client, type ClientConfig } from 'pg'
import { present } from '../../../base/assert.ts'
import {
  type Authentication,
  authenticationProblemOf,
  type ConnectionSettings,
  ConnectionSettingsError,
  type Host,
} from '../core/connection-settings.ts'
import { SluiceError } from '../../../app/sdk/index.ts'
import { readPassword, readTlsOptions } from './connection-files.ts'
import { connectorError, databaseError } from './errors.ts'

/** One address of a host, or the directory of its Unix socket. */
export interface Endpoint {
  readonly host: Host
  readonly address: string
}

export interface Connection {
  readonly client: Client
  readonly endpoint: Endpoint
  /** For messages. */
  readonly label: string
  readonly majorVersion: number
  /** Tells apart the servers that an address leads to over time. */
  readonly startedAt: string
}

export interface ConnectionRequest {
  readonly settings: ConnectionSettings
  readonly applicationName: string
  readonly driverOptions: ClientConfig
  readonly signal: AbortSignal
}

const stateSql = `
  SELECT pg_is_in_recovery() AS "isStandby", current_setting('transaction_read_only')::bool AS "isReadOnly",
    current_setting('server_version_num')::int / 10000 AS "majorVersion", extract(epoch FROM pg_postmaster_start_time())::text AS "startedAt"`

interface ServerState extends Pick<Connection, 'majorVersion' | 'startedAt'> {
  readonly isStandby: boolean
  readonly isReadOnly: boolean
}

/** A server that rejects the user or fails verification ends the search, as in libpq. */
export async function connect(request: ConnectionRequest): Promise<Connection> {
  const { settings, signal } = request
  const failures: SluiceError[] = []
  const tried = async <T>(endpoint: Endpoint, work: Promise<T>): Promise<T | undefined> =>
    work.catch((cause: unknown) => {
      const error = databaseError(cause, labelOf(settings, endpoint))
      if (error.code !== 'DATABASE_UNAVAILABLE' || signal.aborted) throw error
      failures.push(error)
      return undefined
    })
  for (const host of ordered(settings, settings.hosts)) {
    const addresses = await tried({ host, address: host.name }, addressesOf(host))
    for (const address of ordered(settings, addresses ?? [])) {
      const connection = await tried({ host, address }, connectTo(request, { host, address }))
      if (connection !== undefined) return connection
    }
  }
  const message = [...new Set(failures.map((error) => error.message))].join('. ')
  throw new SluiceError('DATABASE_UNAVAILABLE', message, { cause: failures[0]?.cause })
}

function ordered<T>({ isShuffled }: ConnectionSettings, items: readonly T[]): readonly T[] {
  if (!isShuffled) return items
  const ranked = items.map((item) => ({ item, rank: Math.random() }))
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ item }) => item)
}

async function addressesOf({ name, address, port }: Host): Promise<readonly string[]> {
  if (address !== '') return [address]
  if (name.startsWith('/')) return [name]
  // The default directory of libpq depends on its build.
  const directories = name === '' ? ['/var/run/postgresql', '/tmp'] : []
  const directory = directories.find((one) => existsSync(`${one}/.s.PGSQL.${port}`))
  if (directory !== undefined) return [directory]
  return (await lookup(name === '' ? 'localhost' : name, { all: true })).map((one) => one.address)
}

function labelOf({ database }: ConnectionSettings, { host, address }: Endpoint): string {
  return `${host.name === '' ? address : host.name}:${host.port}/${database}`
}

/** `allow` and `prefer` try the other kind of connection if the server rejects the first. */
export async function connectTo(
  request: ConnectionRequest,
  endpoint: Endpoint,
): Promise<Connection> {
  const mode = endpoint.address.startsWith('/') ? 'disable' : request.settings.sslMode
  const hasTls = mode !== 'disable' && mode !== 'allow'
  const isRejection = (error: unknown): error is SluiceError =>
    error instanceof SluiceError && error.code === 'CONNECTOR_FAILED'
  const lacksTls = ({ message }: Error): boolean => message.includes('does not support SSL')
  try {
    return await attempt(request, endpoint, hasTls)
  } catch (first) {
    if (!isRejection(first) || (mode !== 'allow' && mode !== 'prefer')) throw first
    return attempt(request, endpoint, !hasTls).catch((second: unknown) => {
      if (!isRejection(second) || lacksTls(first) || first.message === second.message) throw second
      if (lacksTls(second)) throw first
      throw connectorError(
        `${first.message}. ${hasTls ? 'Without' : 'With'} TLS: ${second.message}`,
        first.cause,
      )
    })
  }
}

async function attempt(
  request: ConnectionRequest,
  endpoint: Endpoint,
  hasTls: boolean,
): Promise<Connection> {
  const { settings, signal } = request
  const label = labelOf(settings, endpoint)
  let client: Client | undefined
  const destroy = (): void => {
    client?.connection.stream.destroy()
  }
  const ending = AbortSignal.any([signal, AbortSignal.timeout(2 * settings.timeoutMs)])
  ending.addEventListener('abort', destroy)
  try {
    const driver = await createDriver(request, endpoint, hasTls)
    client = driver.client
    signal.throwIfAborted()
    await client.connect()
    driver.checkCompletion()
    const state = present(
      (await client.query<ServerState>(stateSql)).rows[0],
      'the state of the server',
    )
    if (state.isStandby) throw new Error('it is a standby, and a connector needs the primary')
    if (state.isReadOnly !== (settings.isReadOnly ?? state.isReadOnly))
      throw new Error(
        `it is ${state.isReadOnly ? 'read-only' : 'writable'}, unlike target_session_attrs`,
      )
    return { client, endpoint, label, majorVersion: state.majorVersion, startedAt: state.startedAt }
  } catch (cause) {
    destroy()
    throw databaseError(cause, label)
  } finally {
    ending.removeEventListener('abort', destroy)
  }
}

/** The client checks the authentication method before it sends a password. A server may request none, so the caller checks again. */
async function createDriver(
  { settings, applicationName, driverOptions }: ConnectionRequest,
  { host, address }: Endpoint,
  hasTls: boolean,
): Promise<{ readonly client: Client; readonly checkCompletion: () => void }> {
  const { parameters, keepAliveMs } = settings
  const isPrivate = hasTls || /^(\/|(::ffff:)?127\.|::1$)/.test(address)
  const canBind = hasTls && settings.channelBinding !== 'disable'
  let authentication: Authentication = { method: 'none', hasChannelBinding: false, isPrivate }
  const checkAuthentication = (): void => {
    const problem = authenticationProblemOf(settings, authentication)
    if (problem !== undefined) throw new ConnectionSettingsError(problem)
  }
  const config = {
    host: address,
    port: host.port,
    user: settings.user,
    database: settings.database,
    password: async () => {
      checkAuthentication()
      return readPassword(settings, host)
    },
    // A blank keeps the driver from reading a variable that the URL has overridden. Poolers reject any options.
    options: parameters.options ?? ((process.env['PGOPTIONS'] ?? '') === '' ? '' : ' '),
    application_name:
      parameters.application_name ?? parameters.fallback_application_name ?? applicationName,
    ssl: hasTls && (await readTlsOptions(settings, host)),
    sslnegotiation: hasTls && settings.isDirectTls ? ('direct' as const) : ('postgres' as const),
    enableChannelBinding: canBind,
    connectionTimeoutMillis: settings.timeoutMs,
    keepAlive: keepAliveMs !== undefined,
    keepAliveInitialDelayMillis: keepAliveMs ?? 0,
    ...driverOptions,
  }
  const client = new Client(config)
  // A lost connection also fails the next statement.
  client.on('error', () => undefined)
  for (const [event, method] of [
    ['authenticationCleartextPassword', 'password'],
    ['authenticationMD5Password', 'md5'],
    ['authenticationSASL', 'scram-sha-256'],
  ] as const)
    client.connection.on(
      event,
      ({ mechanisms = [] }: { readonly mechanisms?: readonly string[] }) => {
        const hasChannelBinding = canBind && mechanisms.includes('SCRAM-SHA-256-PLUS')
        authentication = { method, hasChannelBinding, isPrivate }
      },
    )
  let isServerVerified = false
  client.connection.on('authenticationSASLFinal', () => (isServerVerified = true))
  const checkCompletion = (): void => {
    checkAuthentication()
    if (authentication.method === 'scram-sha-256' && !isServerVerified)
      throw new ConnectionSettingsError(
        'the server has not proven that it knows the password. Check the host in the URL',
      )
  }
  return { client, checkCompletion }
}
