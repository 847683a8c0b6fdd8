/** Removes from a replication stream the columns and rows that a source leaves out, and generated columns. */
import { present } from '../../../../base/assert.ts'
import {
  type CopyDataReader,
  type Relation,
  type ReplicationMessage,
  type RowChange,
} from '../../core/pgoutput.ts'
import { type ColumnUse, projectChange, projectRelation } from '../../core/selection.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { clock } from '../connector.ts'
import { RowFilter } from './tables/row-filter.ts'
import { type SourceSession } from './source-session.ts'

/** Replaces a change that cannot be selected. With an error its table must stop, and otherwise it needs a snapshot. */
export interface MissedChange {
  readonly type: 'missed'
  readonly relationId: number
  readonly error: SluiceError | undefined
}

export type Message = ReplicationMessage | MissedChange

export interface MessageReader {
  readonly next: () => boolean
  readonly message: () => Message
}

/** How the changes that follow one relation message are selected. Without `uses`, all of them are missed. */
interface View {
  readonly uses?: readonly ColumnUse[]
  readonly filter?: RowFilter | undefined
  readonly error?: SluiceError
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
    const messages: Message[] = []
    const changes: { readonly at: number; readonly change: RowChange; readonly view: View }[] = []
    while (reader.next()) {
      const message = this.#noted(reader.message())
      const view = 'after' in message ? this.#views.get(message.relationId) : undefined
      if (view !== undefined && 'after' in message)
        changes.push({ at: messages.length, change: message, view })
      messages.push(message.type === 'relation' ? await this.#define(message) : message)
    }
    for (const [view, ofView] of Map.groupBy(changes, (one) => one.view)) {
      const selected = await selectedBy(
        view,
        ofView.map(({ change }) => change),
      )
      for (const [index, { at }] of ofView.entries())
        messages[at] = present(selected[index], 'a change')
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
    try {
      return await this.#defineView(relation)
    } catch (error) {
      this.#views.set(relation.relationId, { error: tableErrorOf(error) })
      return relation
    }
  }

  async #defineView(relation: Relation): Promise<Relation> {
    const { selection, database } = this.#session
    const { relationId, columns } = relation
    const names = columns.map(({ name }) => name)
    if (selection.needsRefresh(relationId, names)) {
      await this.#awaitVisibility()
      await selection.refresh(relationId)
    }
    const found = selection.find(relationId, names)
    this.#views.delete(relationId)
    if (found === undefined) {
      // If it does belong to a table, nothing says which of its columns are left out.
      if (selection.hasOptions) this.#views.set(relationId, {})
      return relation
    }
    const { table, uses } = found
    const condition = table.selection?.condition
    const filter =
      condition === undefined
        ? undefined
        : new RowFilter(database, table, {
            condition,
            relation,
            columns: await selection.filterColumnsOf(table, condition),
          })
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

async function selectedBy(
  { uses, filter, error }: View,
  changes: readonly RowChange[],
): Promise<readonly Message[]> {
  const missed = (cause: SluiceError | undefined): Message[] =>
    changes.map(({ relationId }) => ({ type: 'missed', relationId, error: cause }))
  if (uses === undefined) return missed(error)
  try {
    const filtered = filter === undefined ? changes : await filter.apply(changes)
    return filtered?.map((change) => projectChange(change, uses)) ?? missed(undefined)
  } catch (cause) {
    return missed(tableErrorOf(cause))
  }
}

/** Rethrows an error that needs no operator. */
function tableErrorOf(error: unknown): SluiceError {
  if (error instanceof SluiceError && error.code === 'CONNECTOR_FAILED') return error
  throw error
}
