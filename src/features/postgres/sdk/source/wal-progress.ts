/**
 * Relates what queries see to the position of the stream. A query sees a later state than the stream has reached, except
 * for commits that are streamed but not yet visible.
 */
import { present } from '../../../../base/assert.ts'
import { type Lsn, parseLsn } from '../../core/pgoutput.ts'
import { type Visibility, visibilityOf } from '../../core/visibility.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { clock } from '../connector.ts'
import { type Database } from '../database.ts'
import { writeHeartbeat } from './change-stream.ts'
import { type SourceSession } from './source-session.ts'

const visibilityMsMax = 60_000

/** At the start of a page, the insert position follows the header, which the stream never reports. */
const lsnSql = `
  SELECT pg_current_wal_flush_lsn() AS flushed, lsn - CASE WHEN (lsn - '0/0') % bytes_per_wal_segment = 40 THEN 40
    WHEN (lsn - '0/0') % wal_block_size = 24 THEN 24 ELSE 0 END AS inserted
  FROM pg_current_wal_insert_lsn() lsn, pg_control_init()`

export async function readVisibility(database: Database): Promise<Visibility> {
  const [row] = await database.query<{ readonly text: string }>(
    'SELECT pg_current_snapshot()::text AS text',
  )
  return visibilityOf(present(row, 'the snapshot').text)
}

export class WalProgress {
  readonly #session: SourceSession
  /** The streamed transactions that no query has seen yet. */
  #unseenIds: number[] = []
  #allHeldUntil: Lsn = 0n
  readonly #heldUntil = new Map<string, Lsn>()

  constructor(session: SourceSession) {
    this.#session = session
  }

  streamed(transactionId: number): void {
    this.#unseenIds.push(transactionId)
  }

  /** Whether a snapshot sees every transaction that this session has streamed. */
  isSeenBy(isVisible: Visibility): boolean {
    this.#unseenIds = this.#unseenIds.filter((id) => !isVisible(id))
    return this.#unseenIds.length === 0
  }

  /** Waits until queries see every streamed transaction. */
  async awaitVisibility(): Promise<void> {
    const { database, signal } = this.#session
    const deadlineMs = clock.nowMs() + visibilityMsMax
    for (let waitMs = 1; this.#unseenIds.length > 0; waitMs = Math.min(100, 2 * waitMs)) {
      if (this.isSeenBy(await readVisibility(database))) return
      if (clock.nowMs() > deadlineMs)
        throw new SluiceError(
          'DATABASE_UNAVAILABLE',
          'a committed transaction is still not visible in PostgreSQL. Check its synchronous standbys',
        )
      await sleep(clock, waitMs, signal)
    }
  }

  /** An LSN that follows every commit that earlier queries have seen, and that the stream will reach promptly. */
  async readLsn(): Promise<Lsn> {
    const { database } = this.#session
    const [row] = await database.query<Readonly<Record<'flushed' | 'inserted', string>>>(lsnSql)
    const { flushed, inserted } = present(row, 'the end of the WAL')
    // Only flushed WAL is streamed, and nothing else may flush it for many seconds.
    if (parseLsn(flushed) < parseLsn(inserted)) await writeHeartbeat(database)
    return parseLsn(inserted)
  }

  /** Notes that the source has learned something about these topics' tables, or about all, that the stream has yet to reach. */
  async hold(topics?: readonly string[]): Promise<void> {
    if (topics?.length === 0) return
    const lsn = await this.readLsn()
    if (topics === undefined) this.#allHeldUntil = lsn
    for (const topic of topics ?? []) this.#heldUntil.set(topic, lsn)
  }

  /** Before this LSN, the topic may not be its table as of the position. */
  heldUntil(topic: string): Lsn {
    const own = this.#heldUntil.get(topic) ?? 0n
    return own > this.#allHeldUntil ? own : this.#allHeldUntil
  }
}
