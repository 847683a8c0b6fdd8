/**
 * One session of a source that delivers the outbox. It takes turns between the new rows and a sweep over the failed ones.
 * An error fails a whole transaction, so a batch shrinks until the row that causes it is alone.
 */
import { sleep } from '../../../../runtime/sleep.ts'
import { SluiceError, type SluiceErrorCode } from '../../../../app/sdk/index.ts'
import { clock, isTransient, type Session } from '../connector.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'
import { type PostgresOutboxOptions } from '../options.ts'
import { findSlot, slotNameOf } from '../source/slot.ts'
import { Destinations, type WriteRow } from './destinations.ts'
import { Ledger } from './ledger.ts'
import {
  createTablesSql,
  type FailedRow,
  isFull,
  type OutboxRow,
  OutboxTables,
} from './outbox-tables.ts'

/** A pass over one of the two tables. */
interface Pass {
  rowsMax: number
  /** Only for the failed rows, which stay in their table. */
  afterSeq?: string
  dueAtMs: number
}

interface Batch {
  readonly ready: { readonly row: OutboxRow; readonly write: WriteRow }[]
  readonly failed: FailedRow[]
}

/** The first row of a transaction that failed by no fault of the cluster. It may have shared a record batch with the cause. */
interface Suspect {
  readonly index: number
  readonly row: OutboxRow
  readonly error: SluiceError
}

const batchRowsMax = 1000
/** A transaction costs the same few syncs for one row as for many, so a busy outbox is read less often. */
const pollMs = { min: 50, perRow: 1, max: 200 }
const sweepPauseMs = 1000
/** Rows that keep failing take at most one part in this many of the source's time. */
const sweepShare = 10
const idleMsMax = 5000
const behindError = 'it waits for an earlier row of its key'

/** Errors that concern the source, whichever row meets them. */
const sourceCodes: readonly SluiceErrorCode[] = [
  'CANCELLED',
  'CLOSED',
  'SASL_AUTHENTICATION_FAILED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  'INCONSISTENT_CLUSTER_ID',
]
/** Errors that concern every row for one topic. */
const destinationCodes: readonly SluiceErrorCode[] = [
  'TOPIC_AUTHORIZATION_FAILED',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'POLICY_VIOLATION',
  'UNSUPPORTED_VERSION',
]

export async function runOutboxSource(session: Session<PostgresOutboxOptions>): Promise<void> {
  const { client, database, options, status, signal } = session
  const { name } = options
  await claimOutbox(session)
  await status.register()
  const tables = new OutboxTables(database)
  await using ledger = new Ledger(client, tables, { name, signal })
  await withRemedy(
    insufficientPrivilege,
    `GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA sluice TO ${database.role};`,
    ledger.open(),
  )
  await status.enter('running')
  session.poll(async () => {
    status.measuredOutbox(await tables.backlog())
  })
  const relay = new Relay(session, tables, ledger)
  const fresh: Pass = { rowsMax: batchRowsMax, dueAtMs: 0 }
  const sweep: Pass = { rowsMax: batchRowsMax, dueAtMs: 0, afterSeq: '0' }
  while (!signal.aborted) {
    for (const pass of [fresh, sweep]) if (pass.dueAtMs <= clock.nowMs()) await relay.step(pass)
    const waitMs = Math.min(fresh.dueAtMs, sweep.dueAtMs) - clock.nowMs()
    if (waitMs > 0) await sleep(clock, waitMs, signal)
  }
}

/** Creates the tables, and throws if another source delivers them, or if this name is that of a source of tables. */
async function claimOutbox({ database, options }: Session<PostgresOutboxOptions>): Promise<void> {
  if ((await findSlot(database, slotNameOf(options.name))) !== undefined)
    throw connectorError(
      `the source ${options.name} captures tables, so it cannot deliver the outbox. Choose another name`,
    )
  const lockSql = "SELECT WHERE pg_try_advisory_lock(hashtextextended('sluice outbox', 0))"
  // The server releases the locks of an instance that has ended one after the other.
  for (let attempt = 1; (await database.query(lockSql)).length === 0; attempt++) {
    if (attempt === 10)
      throw connectorError(
        `a source with another name delivers the outbox of ${database.name}. For a standby, use that name. To see it: sluice connector list`,
      )
    await sleep(clock, 100)
  }
  await withRemedy(
    insufficientPrivilege,
    `CREATE SCHEMA IF NOT EXISTS sluice; GRANT USAGE, CREATE ON SCHEMA sluice TO ${database.role};`,
    database.query(createTablesSql),
  )
}

class Relay {
  readonly #session: Session<PostgresOutboxOptions>
  readonly #tables: OutboxTables
  readonly #ledger: Ledger
  readonly #destinations: Destinations

  constructor(session: Session<PostgresOutboxOptions>, tables: OutboxTables, ledger: Ledger) {
    this.#session = session
    this.#tables = tables
    this.#ledger = ledger
    this.#destinations = new Destinations(session.client, session.signal)
  }

  /** Attempts one batch, and decides when the pass continues. */
  async step(pass: Pass): Promise<void> {
    const startedAtMs = clock.nowMs()
    const rows = await this.#tables.claim(pass.rowsMax, pass.afterSeq)
    const { ready, failed } = await this.#sort(rows)
    const suspect = ready.length === 0 ? undefined : await this.#deliver(ready)
    const isDecided = suspect === undefined || ready.length === 1
    if (suspect !== undefined && isDecided) {
      const { row, error } = suspect
      failed.push({ ...row, error: error.message })
      if (destinationCodes.includes(error.code)) this.#destinations.failed(row, error)
    }
    if (isDecided && failed.length > 0) await this.#tables.fail(failed)
    const isDrained = isDecided && !isFull(rows, pass.rowsMax)
    pass.rowsMax =
      suspect === undefined
        ? Math.min(batchRowsMax, 2 * pass.rowsMax)
        : Math.max(1, Math.min(suspect.index, Math.floor(ready.length / 2)))
    if (pass.afterSeq === undefined) {
      const intervalMs = Math.min(pollMs.max, pollMs.min + pollMs.perRow * rows.length)
      pass.dueAtMs = isDrained ? startedAtMs + intervalMs : 0
      return
    }
    if (isDecided) pass.afterSeq = rows.at(-1)?.seq ?? '0'
    const hasDelivered = suspect === undefined && ready.length > 0
    const idleMs = hasDelivered ? 0 : (clock.nowMs() - startedAtMs) * (sweepShare - 1)
    pass.dueAtMs = clock.nowMs() + (rows.length === 0 ? sweepPauseMs : Math.min(idleMs, idleMsMax))
  }

  /** Separates the rows that are known to fail, and those that must wait for them. */
  async #sort(rows: readonly OutboxRow[]): Promise<Batch> {
    const batch: Batch = { ready: [], failed: [] }
    const blockedKeys = new Set<string>()
    for (const row of rows) {
      const key = `${row.keyHash} ${row.topic}`
      const waits = row.isInDoubt || row.isBehind || blockedKeys.has(key)
      const write = waits ? behindError : await this.#destinations.prepare(row).catch(rowErrorOf)
      if (typeof write === 'function') batch.ready.push({ row, write })
      else {
        batch.failed.push({ ...row, error: write })
        if (row.keyHash !== '') blockedKeys.add(key)
      }
    }
    return batch
  }

  /** Returns undefined if the rows are delivered, and otherwise none is. Rejects if the session must start over. */
  async #deliver(ready: Batch['ready']): Promise<Suspect | undefined> {
    const suspects: Suspect[] = []
    try {
      await this.#ledger.deliver(
        ready.map(({ row }) => row),
        async (transaction) => {
          const writes = ready.map(async ({ row, write }, index) =>
            write(transaction).catch((error: unknown) => {
              if (error instanceof SluiceError && isAboutRow(error))
                suspects.push({ index, row, error })
              throw error
            }),
          )
          await Promise.allSettled(writes)
          await Promise.all(writes)
        },
      )
    } catch (error) {
      const [first] = suspects.toSorted((left, right) => left.index - right.index)
      if (first === undefined) throw error
      return first
    }
    this.#session.status.wrote(ready.length)
    return undefined
  }
}

function isAboutRow(error: SluiceError): boolean {
  return !sourceCodes.includes(error.code) && !isTransient(error)
}

/** A row that was not written by Sluice can cause any error. */
function rowErrorOf(error: unknown): string {
  if (!(error instanceof SluiceError)) return `its record is malformed: ${String(error)}`
  if (isAboutRow(error)) return error.message
  throw error
}
