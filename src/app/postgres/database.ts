/** One connection to PostgreSQL, and the only module that loads the driver. Its errors never contain the URL. */
/* eslint-disable no-restricted-properties -- this `connection` is the driver's, not the SDK's */
import { Client, type ClientConfig } from 'pg'
import { quoteName } from '../../core/postgres/sink-statements.ts'
import { SluiceError } from '../sdk/index.ts'
import { databaseError } from './errors.ts'
import { type DatabaseOptions } from './options.ts'

/** Most of these fix the text form of values, whatever the server's or the role's defaults. */
const commonSettings = {
  DateStyle: 'ISO, YMD',
  TimeZone: 'UTC',
  IntervalStyle: 'iso_8601',
  extra_float_digits: '3',
  bytea_output: 'hex',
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
  // Without `row_security`, a policy is an error instead of a silently incomplete snapshot.
  replication: {
    idle_session_timeout: '0',
    idle_in_transaction_session_timeout: '0',
    lock_timeout: '0',
    wal_sender_timeout: '60s',
    row_security: 'off',
  },
}

const connectTimeoutMs = 15_000
const queryTimeoutMs = 300_000

export class Database {
  /** The user, quoted for SQL. */
  readonly role: string
  readonly name: string
  readonly #client: Client
  readonly #address: string
  readonly #signal: AbortSignal
  #last: Promise<unknown> = Promise.resolve()
  #failure: unknown

  /** The connection closes when `signal` aborts, which fails its running statement. */
  static async open(
    options: DatabaseOptions,
    use: keyof typeof settings,
    signal: AbortSignal,
  ): Promise<Database> {
    signal.throwIfAborted()
    const database = new Database(clientOf(options, use), signal)
    try {
      await database.#client.connect()
      const all = Object.entries({ ...commonSettings, ...settings[use] })
      await database.query(all.map(([name, value]) => `SET ${name} = '${value}'`).join(';'))
      return database
    } catch (cause) {
      database.#destroy()
      throw databaseError(cause, database.#address)
    }
  }

  private constructor(client: Client, signal: AbortSignal) {
    this.#client = client
    this.#signal = signal
    this.role = quoteName(client.user ?? '')
    this.name = client.database ?? ''
    this.#address = `${client.host}:${client.port}/${this.name}`
    client.on('error', (error) => (this.#failure ??= error))
    signal.addEventListener('abort', this.#destroy)
  }

  /** Statements run in call order. A replication connection takes no `values`. */
  async query<Row = unknown>(
    text: string,
    values: readonly unknown[] = [],
  ): Promise<readonly Row[]> {
    const result = this.#last.then(async () => this.#client.query(text, [...values]))
    this.#last = result.catch(() => undefined)
    try {
      return (await result).rows as readonly Row[] // decoder: the statement defines the columns
    } catch (cause) {
      throw databaseError(this.#failure ?? cause, this.#address)
    }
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

function clientOf(
  { name, database, password }: DatabaseOptions,
  use: keyof typeof settings,
): Client {
  const url = new URL(database)
  // The driver lets a URL override every other option, even with an empty password.
  if (password !== undefined) url.searchParams.set('password', password)
  const config: ClientConfig = {
    connectionString: url.href,
    fallback_application_name: `sluice ${name}`,
    connectionTimeoutMillis: connectTimeoutMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
    ...(use === 'control' ? { query_timeout: queryTimeoutMs } : { replication: 'database' }),
  }
  try {
    return new Client(config)
  } catch (cause) {
    throw new SluiceError(
      'INVALID_ARGUMENT',
      `the database URL cannot be used: ${cause instanceof Error ? cause.message : ''}`,
    )
  }
}
