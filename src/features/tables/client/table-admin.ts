/** Implements `admin.tables`: describes, flushes, resumes, rebuilds and deletes the Iceberg tables of topics. */
import { isBytes } from '../../../base/builtin-types.ts'
import { utf8 } from '../../../base/bytes.ts'
import { offset, type Offset, partitionIndex, type PartitionIndex } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type TableAction, type TableDescription } from '../core/api/tables.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { type Deadline, deadlineOf } from '../../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../client/cluster/request-any-broker.ts'
import { retryUnknownTopic } from '../../../client/cluster/topic-lookup.ts'
import { SluiceError } from '../../../client/errors.ts'
import { checkFields, checkSelector } from '../../../client/option-checks.ts'
import { type CallOptions } from '../../../client/records.ts'
import { type NamedTopic, nameOf } from '../../../client/topic-handle.ts'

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
    return (await this.#alter('resume', table, options)).isChanged
  }

  /**
   * Starts to fill the table again from the topic. Queries see the old rows until the new ones are complete, which
   * `flush` waits for. Rows whose records the topic no longer has are then lost. The table keeps its columns and its
   * UUID, unless `resetColumns` derives the columns again.
   *
   * A rebuild continues after a failover. It ends if the topic is deleted, and the old rows then stay.
   */
  async rebuild(
    table: NamedTopic,
    options: CallOptions & { readonly resetColumns?: boolean } = {},
  ): Promise<void> {
    checkSelector('tables.rebuild', options, ['resetColumns'])
    const { resetColumns, ...call } = options
    await this.#alter('rebuild', table, call, resetColumns === true ? { resetsColumns: true } : {})
  }

  /**
   * Permanently removes the rows with one of at most 1,000 `keys`, or with one of the `offsets`, and returns their number.
   * A string is a key in UTF-8. It also expires the earlier snapshots and deletes their files. It reads every file, so a
   * large table needs a longer `timeoutMs`. The topic keeps its records.
   */
  async erase(
    table: NamedTopic,
    options: CallOptions & {
      readonly keys?: readonly (string | Uint8Array)[]
      readonly offsets?: {
        readonly partition: number
        readonly first: number
        readonly last: number
      }
    },
  ): Promise<number> {
    checkSelector('tables.erase', options, ['keys', 'offsets'])
    const { keys = [], offsets, ...call } = options
    const given: unknown = keys
    if (
      !Array.isArray(given) ||
      !keys.every((key) => (typeof key === 'string' ? key.isWellFormed() : isBytes(key)))
    )
      throw new SluiceError(
        'INVALID_ARGUMENT',
        'tables.erase takes keys as an array of strings or bytes',
      )
    const rows = {
      keys: keys.map((key) => (typeof key === 'string' ? utf8(key) : key)),
      ...(offsets !== undefined && { offsets: checkedRange(offsets) }),
    }
    return (await this.#alter('erase', table, call, { rows })).erasedRowCount ?? 0
  }

  /** Deletes the files of a table that is disabled, or whose topic is deleted. */
  async delete(table: NamedTopic, options: CallOptions = {}): Promise<void> {
    await this.#alter('delete', table, options)
  }

  async #alter(
    action: TableAction,
    table: NamedTopic,
    options: CallOptions,
    rest: Omit<Apis['alter-table']['request'], 'name' | 'action'> = {},
  ): Promise<Apis['alter-table']['response']> {
    checkSelector(`tables.${action}`, options)
    const [name, deadline] = [nameOf(table), this.#deadline(options)]
    // A repeated resume could pass a second invalid record that the caller has not seen.
    const isIdempotent = action === 'flush'
    return this.#retryMissing(deadline, async () =>
      requestAnyBroker(
        this.#cluster,
        'alter-table',
        { name, action, ...rest },
        { deadline, isIdempotent },
      ),
    )
  }

  async #retryMissing<T>(deadline: Deadline, attempt: () => Promise<T>): Promise<T> {
    return retryUnknownTopic(this.#cluster.ports.clock, deadline, attempt, missingCodes)
  }

  #deadline(options: CallOptions): Deadline {
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}

function checkedRange(range: Readonly<Record<'partition' | 'first' | 'last', number>>): {
  partition: PartitionIndex
  first: Offset
  last: Offset
} {
  checkFields('tables.erase: offsets', range, ['partition', 'first', 'last'])
  const { partition, first, last } = range
  if (
    ![partition, first, last].every((one) => Number.isSafeInteger(one) && one >= 0) ||
    partition >= 2 ** 31
  )
    throw new SluiceError(
      'INVALID_ARGUMENT',
      'tables.erase takes offsets as a partition, first and last, which are non-negative integers',
    )
  return { partition: partitionIndex(partition), first: offset(first), last: offset(last) }
}
