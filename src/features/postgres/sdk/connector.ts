/**
 * The life cycle that sources and sinks share. An instance connects, waits for the connector's advisory lock, and runs
 * one session. After a transient error it discards the session and starts over from the stored position.
 */
import { systemClock } from '../../../host/system/system-clock.ts'
import { systemEntropy } from '../../../host/system/system-entropy.ts'
import { Backoff } from '../../../runtime/backoff.ts'
import { Lifecycle } from '../../../runtime/lifecycle.ts'
import { sleep } from '../../../runtime/sleep.ts'
import {
  classifyError,
  type Client,
  SluiceError,
  type SluiceErrorCode,
} from '../../../app/sdk/index.ts'
import { Database } from './database.ts'
import { type ConnectorOptions } from './options.ts'
import { StatusReporter } from './status-reporter.ts'
import { type ConnectorStatus } from './status.ts'

/** The time during which one instance holds the lock. */
export interface Session<Options> {
  readonly client: Client
  readonly options: Options
  /** The connection that holds the lock, so a former holder can run no statement on it. */
  readonly database: Database
  readonly status: StatusReporter
  readonly signal: AbortSignal
  /** Ends the session with an error. */
  readonly fail: (error: unknown) => void
  /** Repeats `work` in the background. An error ends the session. */
  readonly poll: (work: () => Promise<unknown>) => void
}

interface Connector<Options> {
  readonly kind: ConnectorStatus['kind']
  readonly options: Options
  readonly run: (session: Session<Options>) => Promise<void>
}

export const clock = systemClock()
export const pollIntervalMs = 2000
const standbyIntervalMs = 500
const retryBackoff = { initialMs: 200, maxMs: 5000 }

/** The next session has a new producer, and the lock decides whether this instance is still the active one. */
const producerCodes: readonly SluiceErrorCode[] = [
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'TRANSACTION_ABORTABLE',
  'INVALID_TXN_STATE',
]

export function isTransient(error: unknown): error is SluiceError {
  if (!(error instanceof SluiceError) || error.code === 'CONNECTOR_FAILED') return false
  return classifyError(error) === 'transient' || producerCodes.includes(error.code)
}

/** The key of a connector's advisory lock, given its kind and name as parameters. */
export const lockKeySql = "hashtextextended('sluice ' || $1 || ' ' || $2, 0)"

export async function runConnector<Options extends ConnectorOptions>(
  client: Client,
  connector: Connector<Options>,
): Promise<void> {
  const { name, signal } = connector.options
  const status = new StatusReporter(client, connector.kind, connector.options)
  const backoff = new Backoff(retryBackoff, systemEntropy())
  const isStopped = (): boolean => signal?.aborted === true || status.isClientClosed
  let loggedReason = ''
  try {
    while (!isStopped()) {
      const startedAtMs = clock.nowMs()
      const error = await runSession(client, connector, status)
      if (isStopped()) break
      if (!isTransient(error)) {
        await status.enter('failed', error instanceof Error ? error.message : String(error))
        throw error
      }
      if (clock.nowMs() - startedAtMs > retryBackoff.maxMs) backoff.reset()
      if (error.message !== loggedReason || backoff.failureCount === 0)
        client.log('warn', 'connector-retrying', { name, reason: error.message })
      loggedReason = error.message
      await status.enter('retrying', error.message)
      await sleep(clock, backoff.nextMs(), signal)
    }
    await status.enter('stopped')
  } finally {
    await status.close()
  }
}

/** Returns the error that ended the session. */
async function runSession<Options extends ConnectorOptions>(
  client: Client,
  { kind, options, run }: Connector<Options>,
  status: StatusReporter,
): Promise<unknown> {
  const lifecycle = new Lifecycle({ log: client.log.bind(client) })
  const ending = new AbortController()
  const { signal } = ending
  const fail = (error: unknown): void => {
    ending.abort(error)
  }
  const poll = (work: () => Promise<unknown>): void => {
    lifecycle.spawn('connector-poll', async () => {
      while (!signal.aborted) {
        await work().catch(fail)
        await sleep(clock, pollIntervalMs, signal)
      }
    })
  }
  options.signal?.addEventListener('abort', fail, { signal })
  try {
    const database = await Database.open(options, 'control', signal)
    poll(async () => {
      if (status.isClientClosed) throw new SluiceError('CLOSED', 'the client is closed')
      // An empty statement resets the server's idle timeouts, even in a failed transaction.
      await status.timePing(database.query(';'))
    })
    while (
      (
        await database.query(`SELECT WHERE pg_try_advisory_lock(${lockKeySql})`, [
          kind,
          options.name,
        ])
      ).length === 0
    ) {
      await status.enter('standby')
      await sleep(clock, standbyIntervalMs, signal)
    }
    poll(async () => status.report())
    await run({ client, options, database, status, signal, fail, poll })
    fail(new SluiceError('CLOSED', 'the client is closed'))
  } catch (error) {
    fail(error)
  }
  await lifecycle.close()
  return signal.reason
}
