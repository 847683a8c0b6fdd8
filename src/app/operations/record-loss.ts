/**
 * Finds out whether a change would delete records that exist now, for the CLI, `apply` and the HTTP API. Counts are
 * upper bounds, because brokers delete whole segments. What cannot be counted is reported as a possible loss.
 */
import { counted } from '../../base/counted.ts'
import { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type TopicDescription } from '../../protocol/core/api/metadata.ts'
import { type CutReach, type RetentionCut } from '../../config/retention-cuts.ts'
import { type ClusterClient } from '../../client/client.ts'
import { type Deadline, remainingMs } from '../../client/cluster/deadline.ts'
import { existingTopic } from '../../client/cluster/request-any-broker.ts'
import { isCancelledOrClosed, SluiceError } from '../../client/errors.ts'
import { mapBounded } from '../../runtime/semaphore.ts'

export type AdminClient = Pick<ClusterClient, 'admin' | 'connection'>

export interface RecordLoss extends RetentionCut {
  /** Undefined if the records could not be counted. */
  readonly recordCount: number | undefined
}

/** A record that expires this soon leaves no time to undo the change. It is the default interval of retention checks. */
const graceMs = 300_000
/** For all topics together. */
const countingMsMax = 10_000
const concurrencyMax = 16
const describedCountMax = 10

/** Omits the cuts that would delete no record. */
export async function findRecordLosses(
  client: AdminClient,
  cuts: readonly RetentionCut[],
): Promise<readonly RecordLoss[]> {
  const counter = new RecordCounter(client)
  const losses = await mapBounded(concurrencyMax, cuts, async (cut) => ({
    ...cut,
    recordCount: cut.topic === undefined ? undefined : await counter.count(cut.topic, cut.reach),
  }))
  return losses.filter(({ recordCount }) => recordCount !== 0)
}

/** Returns one sentence for each of the first losses. */
export function describeRecordLosses(losses: readonly RecordLoss[]): readonly string[] {
  const sentences = losses.slice(0, describedCountMax).map(({ key, topic, reach, recordCount }) => {
    if (topic === undefined)
      return `The new ${key} may delete copies of records in the object store.`
    const amount =
      recordCount === undefined
        ? 'may delete records'
        : `deletes up to ${counted(recordCount, 'record')}`
    const limit = 'ms' in reach ? `: it keeps them for ${reach.ms} ms` : ''
    return `The new ${key} ${amount} of ${reach.type === 'table-age' ? 'table' : 'topic'} ${topic}${limit}.`
  })
  return losses.length > describedCountMax
    ? [...sentences, 'Further topics are affected.']
    : sentences
}

/** For `catch`, around a lookup whose failure must not stop the change. */
export function unknownIfFailed(cause: unknown): undefined {
  if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
  return undefined
}

/** All counts of one counter share a deadline. */
export class RecordCounter {
  readonly #client: AdminClient
  readonly #deadline: Deadline

  constructor(client: AdminClient, timeoutMs = countingMsMax) {
    this.#client = client
    this.#deadline = { atMs: client.connection().ports.clock.nowMs() + timeoutMs }
  }

  /** Resolves with undefined if a partition is unavailable, a permission is missing or the deadline has passed. */
  async count(topic: string, reach: CutReach = { type: 'any' }): Promise<number | undefined> {
    return this.#count(topic, reach).catch(unknownIfFailed)
  }

  async #count(name: string, reach: CutReach): Promise<number | undefined> {
    const cluster = this.#client.connection()
    const topic = await existingTopic(cluster, name, this.#deadline)
    if (topic?.partitions.every(({ leader }) => leader !== undefined) !== true) return undefined
    const timestampMs =
      'ms' in reach
        ? Math.max(0, Math.floor(cluster.ports.clock.wallMs() + graceMs - reach.ms))
        : undefined
    const [starts, ends, firstKept] = await Promise.all([
      this.#offsets(name, { type: 'earliest' }),
      this.#offsets(name, { type: 'latest' }),
      timestampMs === undefined ? [] : this.#offsets(name, { type: 'at-time', timestampMs }),
    ])
    // A table also has the records that its topic has deleted.
    const counts = starts.map((start = 0, at) =>
      Math.max(0, (firstKept[at] ?? ends[at] ?? 0) - (reach.type === 'table-age' ? 0 : start)),
    )
    const small =
      reach.type === 'size' && counts.some((count) => count > 0)
        ? await this.#partitionsWithin(topic, reach.bytes)
        : undefined
    return counts.reduce((sum, count, at) => (small?.has(at) === true ? sum : sum + count), 0)
  }

  async #offsets(topic: string, spec: OffsetSpec): Promise<readonly (number | undefined)[]> {
    const found = await this.#client.admin.listOffsets(topic, spec, {
      ...this.#callOptions(),
      isByAge: true,
    })
    return found.map(({ offset }) => offset)
  }

  /** Returns none of a tiered topic, whose size is not that of its leaders' logs. */
  async #partitionsWithin(
    { name, partitions }: TopicDescription,
    bytes: number,
  ): Promise<ReadonlySet<number>> {
    const within = new Set<number>()
    const config = await this.#client.admin.describeConfig(
      { type: 'topic', name },
      this.#callOptions(),
    )
    if (config.some(({ key, value }) => key === 'remote.storage.enable' && value === 'true'))
      return within
    for (const leader of new Set(partitions.flatMap((one) => one.leader ?? []))) {
      const options = { topics: [name], ...this.#callOptions() }
      const directories = await this.#client.admin.describeLogDirs(leader, options)
      for (const log of directories.flatMap(({ logs }) => logs)) {
        if (partitions[log.partition]?.leader === leader && !log.isFuture && log.bytes <= bytes)
          within.add(log.partition)
      }
    }
    return within
  }

  #callOptions(): { readonly timeoutMs: number } {
    return {
      timeoutMs: Math.ceil(remainingMs(this.#client.connection().ports.clock, this.#deadline, 1)),
    }
  }
}
