/** One connection to PostgreSQL, with settings that make its results independent of the server's defaults. Its errors never contain the URL. */
/* eslint-disable no-restricted-properties -- this `connection` is the driver's, not the SDK's */
import { type ConnectionSettings } from '../core/connection-settings.ts'
import { quoteName } from '../core/sink-statements.ts'
import { SluiceError } from '../../../app/sdk/index.ts'
import { connect, type Connection, type ConnectionRequest, connectTo } from './connect.ts'
import { readSettings } from './connection-files.ts'
import { databaseError } from './errors.ts'
import { type DatabaseOptions } from './options.ts'

/** Most of these fix the text form of values, whatever the server's or the role's defaults. */
const commonSettings = {
  DateStyle: 'ISO, YMD',
  TimeZone: 'UTC',
  IntervalStyle: 'iso_8601',
  extra_float_digits: '3',
  bytea_output: 'hex',
  lc_monetary: 'C',
  timezone_abbreviations: 'Default',
  array_nulls: 'on',
  xmloption: 'content',
  standard_conforming_strings: 'on',
  quote_all_identifiers: 'off',
  transform_null_equals: 'off',
  gin_fuzzy_search_limit: '0',
  default_transaction_isolation: 'read committed',
  exit_on_error: 'off',
  // A policy is then an error, instead of silently hiding rows.
  row_security: 'off',
  statement_timeout: '0',
  // Compiling a catalog query takes far longer than running it.
  jit: 'off',
}

const settings = {
  // The server ends the session of a frozen or unreachable instance, which releases its lock to a standby.
  control: {
    idle_session_timeout: '30s',
    idle_in_transaction_session_timeout: '30s',
    lock_timeout: '20s',
  },
  replication: {
    idle_session_timeout: '0',
    idle_in_transaction_session_timeout: '0',
    lock_timeout: '0',
    wal_sender_timeout: '60s',
  },
}

type Use = keyof typeof settings

const queryTimeoutMs = 300_000
const longQueryTimeoutMs = 86_400_000

export class Database {
  /** The user, quoted for SQL. */
  readonly role: string
  readonly name: string
  readonly majorVersion: number
  readonly #client: Connection['client']
  readonly #address: string
  readonly #signal: AbortSignal
  readonly #request: ConnectionRequest
  readonly #server: Pick<Connection, 'endpoint' | 'startedAt'>
  #last: Promise<unknown> = Promise.resolve()
  #failure: unknown
  #limit: { readonly query_timeout?: number } = {}

  /** Connects to the primary among the URL's hosts. The connection closes when `signal` aborts, which fails its running statement. */
  static async open(options: DatabaseOptions, use: Use, signal: AbortSignal): Promise<Database> {
    signal.throwIfAborted()
    const request = {
      settings: await readSettings(options).catch(rejectSettings),
      applicationName: `sluice ${options.name}`,
      driverOptions: driverOptionsOf(use),
      signal,
    }
    return new Database(await connect(request), request).#configure(use)
  }

  private constructor(connection: Connection, request: ConnectionRequest) {
    this.#client = connection.client
    this.#address = connection.label
    this.#server = connection
    this.#request = request
    this.#signal = request.signal
    this.role = quoteName(request.settings.user)
    this.name = request.settings.database
    this.majorVersion = connection.majorVersion
    this.#client.on('error', (error) => (this.#failure ??= error))
    this.#signal.addEventListener('abort', this.#destroy)
  }

  /** Opens another connection to the same server. It fails if the address now leads to another one. */
  async openSibling(use: Use): Promise<Database> {
    const request = { ...this.#request, driverOptions: driverOptionsOf(use) }
    const connection = await connectTo(request, this.#server.endpoint)
    const sibling = new Database(connection, request)
    if (connection.startedAt === this.#server.startedAt) return sibling.#configure(use)
    sibling.#destroy()
    throw databaseError(new Error('the server was restarted or replaced'), this.#address)
  }

  async #configure(use: Use): Promise<this> {
    const all = Object.entries({
      ...commonSettings,
      ...settings[use],
      ...(this.majorVersion >= 17 && { transaction_timeout: '0' }),
    })
    try {
      this.#signal.throwIfAborted()
      await this.query(all.map(([name, value]) => `SET ${name} = '${value}'`).join(';'))
      return this
    } catch (cause) {
      this.#destroy()
      throw databaseError(cause, this.#address)
    }
  }

  /** Statements run in call order. A replication connection takes no `values`. */
  async query<Row = unknown>(
    text: string,
    values: readonly unknown[] = [],
  ): Promise<readonly Row[]> {
    const statement = { text, values: [...values], ...this.#limit }
    const result = this.#last.then(async () => this.#client.query(statement))
    this.#last = result.catch(() => undefined)
    try {
      return (await result).rows as readonly Row[] // decoder: the statement defines the columns
    } catch (cause) {
      throw databaseError(this.#failure ?? cause, this.#address)
    }
  }

  /** For work with statements that take longer the larger a table is, such as `ALTER TABLE`. */
  async withLongStatements<T>(work: () => Promise<T>): Promise<T> {
    this.#limit = { query_timeout: longQueryTimeoutMs }
    return work().finally(() => (this.#limit = {}))
  }

  /** Runs a statement that responds with `CopyData`. A payload is valid only during the call of `onData`. */
  async copy(text: string, onData: (payload: Buffer) => void): Promise<void> {
    const listener = ({ chunk }: { readonly chunk: Buffer }): void => {
      onData(chunk)
    }
    this.#client.connection.on('copyData', listener)
    await this.query(text).finally(() => this.#client.connection.off('copyData', listener))
  }

  sendCopyData(payload: Uint8Array): void {
    const header = Buffer.from('d....')
    header.writeUInt32BE(payload.length + 4, 1)
    const { stream } = this.#client.connection
    if (stream.writable) stream.write(Buffer.concat([header, payload]))
  }

  setPaused(isPaused: boolean): void {
    const { stream } = this.#client.connection
    if (isPaused) stream.pause()
    else stream.resume()
  }

  async close(): Promise<void> {
    const timer = setTimeout(this.#destroy, 1000)
    await this.#client.end()
    clearTimeout(timer)
    this.#destroy()
  }

  readonly #destroy = (): void => {
    this.#signal.removeEventListener('abort', this.#destroy)
    this.#client.connection.stream.destroy()
  }
}

function driverOptionsOf(use: Use): object {
  return use === 'replication' ? { replication: 'database' } : { query_timeout: queryTimeoutMs }
}

function rejectSettings(cause: unknown): ConnectionSettings {
  throw new SluiceError('INVALID_ARGUMENT', cause instanceof Error ? cause.message : '')
}
