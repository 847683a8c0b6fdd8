/**
 * Reads a source's replication slot from its stored position. It confirms only what that position proves, so a slot that
 * is further ahead shows that changes are missing. Heartbeats keep the proof recent while the tables are quiet.
 */
import { type Position } from '../../core/change-batcher.ts'
import { confirmableLsnOf, HeartbeatSchedule } from '../../core/history.ts'
import { standbyStatus } from '../../core/pgoutput.ts'
import { type WaitOptions } from '../../../../runtime/notifier.ts'
import { type Database } from '../database.ts'
import { insufficientPrivilege, withRemedy } from '../errors.ts'
import { ChangeSelector, type MessageReader } from './change-selector.ts'
import { CopyStream } from './copy-stream.ts'
import {
  checkSlot,
  enableFailover,
  openReplication,
  releaseSlot,
  startStatementOf,
} from './slot.ts'
import { type SourceSession } from './source-session.ts'

const confirmIntervalMs = 1000

export class ChangeStream {
  readonly #replication: Database
  readonly #stream: CopyStream
  readonly #selector: ChangeSelector
  readonly #heartbeats = new HeartbeatSchedule()
  readonly #timer: NodeJS.Timeout

  static async open(session: SourceSession, storedPosition: () => Position): Promise<ChangeStream> {
    await releaseSlot(session.database, session.slot)
    await checkSlot(session, storedPosition())
    await enableFailover(session)
    return new ChangeStream(session, await openReplication(session), storedPosition)
  }

  private constructor(
    session: SourceSession,
    replication: Database,
    storedPosition: () => Position,
  ) {
    this.#replication = replication
    this.#selector = new ChangeSelector(session)
    this.#stream = CopyStream.open(replication, startStatementOf(session, storedPosition().lsn))
    this.#timer = setInterval(() => {
      replication.sendCopyData(standbyStatus(confirmableLsnOf(storedPosition()), Date.now()))
      if (this.#heartbeats.tick()) writeHeartbeat(session.database).catch(session.fail)
    }, confirmIntervalMs)
  }

  /** Returns what has arrived, which is valid until the next call. Returns undefined at the end, or after the timeout. */
  async take(wait: WaitOptions = {}): Promise<MessageReader | undefined> {
    const arrived = await this.#stream.take(wait)
    if (arrived === undefined) return undefined
    const reader = await this.#selector.select(arrived)
    return {
      next: () => reader.next(),
      message: () => {
        const message = reader.message()
        if (message.type !== 'missed') this.#heartbeats.observe(message)
        return message
      },
    }
  }

  get hasEnded(): boolean {
    return this.#stream.hasEnded
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    await this.#replication.close()
  }
}

/** It does not wait for a synchronous standby. */
export async function writeHeartbeat(database: Database): Promise<void> {
  const flush = database.majorVersion >= 17 ? ', boolean' : ''
  await withRemedy(
    insufficientPrivilege,
    `GRANT EXECUTE ON FUNCTION pg_logical_emit_message(boolean, text, text${flush}) TO ${database.role};`,
    database.query(
      "SELECT set_config('synchronous_commit', 'local', true), pg_logical_emit_message(true, 'sluice', '')",
    ),
  )
}
