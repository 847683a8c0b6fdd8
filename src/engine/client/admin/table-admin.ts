/** Implements `admin.tables`: describes, flushes, resumes, rebuilds and deletes the Iceberg tables of topics. */
import { type TableAction, type TableDescription } from '../../../core/api/tables.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type Deadline, deadlineOf } from '../cluster/deadline.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { retryUnknownTopic } from '../cluster/topic-lookup.ts'
import { SluiceError } from '../errors.ts'
import { checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { type NamedTopic, nameOf } from '../topic-handle.ts'

/** A broker may not have seen yet that the table was enabled. */
const missingCodes = ['RESOURCE_NOT_FOUND']

/**
 * Manages Iceberg tables. Available as `client.admin.tables`. The topic config `sluice.iceberg.mode` creates a table,
 * which has its topic's name. Once that topic is deleted, the name is `TOPIC@TOPIC-ID`. Every call accepts `signal`
 * and `timeoutMs`, and rejects with `SluiceError`: `RESOURCE_NOT_FOUND` if there is no such table.
 *
 * @example
 * await client.admin.alterConfig({ type: 'topic', name: 'orders' }, { 'sluice.iceberg.mode': 'string' })
 * await client.admin.tables.flush('orders')
 */
export class TableAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Describes the tables of all topics that the caller may describe, sorted by name. */
  async list(options: CallOptions = {}): Promise<readonly TableDescription[]> {
    const deadline = this.#deadline(options)
    const { tables } = await requestAnyBroker(this.#cluster, 'describe-tables', {}, { deadline })
    return tables.toSorted((one, other) => (one.name < other.name ? -1 : 1))
  }

  /** Describes a table: its state, lag, invalid rows and location. */
  async describe(table: NamedTopic, options: CallOptions = {}): Promise<TableDescription> {
    const [name, deadline] = [nameOf(table), this.#deadline(options)]
    const { tables } = await this.#retryMissing(deadline, async () =>
      requestAnyBroker(this.#cluster, 'describe-tables', { name }, { deadline }),
    )
    const [found] = tables
    if (found !== undefined) return found
    throw new SluiceError('RESOURCE_NOT_FOUND', `There is no table ${name}.`)
  }

  /**
   * Commits without waiting for the commit interval, and resolves once the table has every record that was
   * acknowledged before the call. A backfill can need a longer `timeoutMs`. Rejects at once with `POLICY_VIOLATION` if
   * the table is paused or needs a repair.
   */
  async flush(table: NamedTopic, options: CallOptions = {}): Promise<void> {
    await this.#alter('flush', table, options)
  }

  /**
   * Resumes the paused partitions, and returns whether there were any. The invalid records of the next batch become rows.
   * A partition whose log diverged continues at the table's offset, so the table lacks the log's records before it.
   */
  async resume(table: NamedTopic, options: CallOptions = {}): Promise<boolean> {
    return this.#alter('resume', table, options)
  }

  /**
   * Empties the table, and starts to fill it again from the topic. Rows whose records the topic no longer has are
   * lost. `flush` waits until the table is complete.
   */
  async rebuild(table: NamedTopic, options: CallOptions = {}): Promise<void> {
    await this.#alter('rebuild', table, options)
  }

  /** Deletes the files of a table that is disabled, or whose topic is deleted. */
  async delete(table: NamedTopic, options: CallOptions = {}): Promise<void> {
    await this.#alter('delete', table, options)
  }

  async #alter(action: TableAction, table: NamedTopic, options: CallOptions): Promise<boolean> {
    checkSelector(`tables.${action}`, options)
    const [name, deadline] = [nameOf(table), this.#deadline(options)]
    // A repeated resume could pass a second invalid record that the caller has not seen.
    const isIdempotent = action === 'flush'
    const { isChanged } = await this.#retryMissing(deadline, async () =>
      requestAnyBroker(this.#cluster, 'alter-table', { name, action }, { deadline, isIdempotent }),
    )
    return isChanged
  }

  async #retryMissing<T>(deadline: Deadline, attempt: () => Promise<T>): Promise<T> {
    return retryUnknownTopic(this.#cluster.ports.clock, deadline, attempt, missingCodes)
  }

  #deadline(options: CallOptions): Deadline {
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}
