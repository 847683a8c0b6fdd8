/** Removes from a replication stream the columns and rows that a source leaves out, and generated columns. */
import { groupBy } from '../../../base/group-by.ts'
import {
  type CopyDataReader,
  type Relation,
  type ReplicationMessage,
  type RowChange,
} from '../../../core/postgres/pgoutput.ts'
import {
  type ColumnUse,
  filteredOut,
  projectChange,
  projectRelation,
} from '../../../core/postgres/selection.ts'
import { sleep } from '../../../engine/runtime/sleep.ts'
import { SluiceError } from '../../sdk/index.ts'
import { clock } from '../connector.ts'
import { RowFilter } from './row-filter.ts'
import { type SourceSession } from './source-session.ts'

export type MessageReader = Pick<CopyDataReader, 'next' | 'message'>

/** How the changes that follow one relation message are selected. Without `uses`, all of them are left out. */
interface View {
  readonly uses?: readonly ColumnUse[]
  readonly filter?: RowFilter | undefined
}

const visibilityPollMs = 50
const visibilityMsMax = 60_000

export class ChangeSelector {
  readonly #session: SourceSession
  /** By relation ID. A relation that is captured whole has none. */
  readonly #views = new Map<number, View>()
  #transactionId = 0

  constructor(session: SourceSession) {
    this.#session = session
  }

  async select(reader: CopyDataReader): Promise<MessageReader> {
    // Decoding one message at a time creates no long-lived objects.
    if (this.#views.size === 0 && !reader.hasRelation()) return this.#unchanged(reader)
    const messages: ReplicationMessage[] = []
    const changes: { readonly at: number; readonly change: RowChange; readonly view: View }[] = []
    while (reader.next()) {
      const message = this.#noted(reader.message())
      const view = 'after' in message ? this.#views.get(message.relationId) : undefined
      if (view !== undefined && 'after' in message)
        changes.push({ at: messages.length, change: message, view })
      messages.push(message.type === 'relation' ? await this.#define(message) : message)
    }
    for (const [{ uses, filter }, ofView] of groupBy(changes, ({ view }) => view)) {
      const filtered = await filter?.apply(ofView.map(({ change }) => change))
      for (const [index, { at, change }] of ofView.entries())
        messages[at] =
          uses === undefined
            ? filteredOut(change)
            : projectChange(filtered?.[index] ?? change, uses)
    }
    let at = -1
    return {
      next: () => ++at < messages.length,
      message: () => messages[at] ?? { type: 'ignored' },
    }
  }

  #unchanged(reader: CopyDataReader): MessageReader {
    return { next: () => reader.next(), message: () => this.#noted(reader.message()) }
  }

  #noted(message: ReplicationMessage): ReplicationMessage {
    if (message.type === 'begin') this.#transactionId = message.transactionId
    return message
  }

  async #define(relation: Relation): Promise<Relation> {
    const { selection } = this.#session
    const { relationId, columns } = relation
    const names = columns.map(({ name }) => name)
    if (selection.needsRefresh(relationId, names)) {
      await this.#awaitVisibility()
      await selection.refresh(relationId)
    }
    const found = selection.find(relationId, names)
    this.#views.delete(relationId)
    if (found === undefined) {
      // It may become a partition of a table of which something is left out.
      if (selection.hasOptions) this.#views.set(relationId, {})
      return relation
    }
    const { table, uses } = found
    const filter = await RowFilter.of(this.#session, table, relation)
    if (filter !== undefined || uses.some((use) => use !== 'keep'))
      this.#views.set(relationId, { uses, filter })
    return projectRelation(relation, uses)
  }

  /** A commit is streamed before the catalog shows its DDL, for as long as it waits for a synchronous standby. */
  async #awaitVisibility(): Promise<void> {
    const { database, signal } = this.#session
    const sql =
      "SELECT FROM pg_locks WHERE transactionid::text = $1 AND mode = 'ExclusiveLock' AND granted"
    const deadlineMs = clock.nowMs() + visibilityMsMax
    while ((await database.query(sql, [String(this.#transactionId)])).length > 0) {
      if (clock.nowMs() > deadlineMs)
        throw new SluiceError(
          'DATABASE_UNAVAILABLE',
          `the commit of transaction ${this.#transactionId} is still waiting. Check PostgreSQL's synchronous standbys`,
        )
      await sleep(clock, visibilityPollMs, signal)
    }
  }
}
