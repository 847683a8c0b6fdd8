/**
 * Finds the lowest offset of each partition that some group has yet to read, so that compaction keeps the tombstones
 * from there on, and the lowest one from which a group needs every record. If any group may be missing
 * from the result, everything counts as unread.
 */
import { type NodeId, partitionKey } from '../../../base/id.ts'
import { offsetsTopic } from '../../../protocol/core/api/internal-topics.ts'
import { coordinatorPartition } from '../../coordinators/core/coordinator-partition.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { type CompactionHold } from '../../partitions/log-cleaner.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { longTermOf } from '../../../runtime/skipped-time.ts'
import { type BrokerDeps } from '../broker-deps.ts'

type UnreadOffsetsDeps = Pick<
  BrokerDeps,
  'ports' | 'metadata' | 'peerConnections' | 'freshness' | 'services' | 'background'
>

/** The lowest committed offsets, by `partitionKey`. */
interface Lowest {
  readonly offsets: Map<string, number>
  readonly holds: Map<string, CompactionHold>
}

interface CoordinatedGroup {
  readonly groupId: string
  readonly leader: NodeId | undefined
}

const timeoutMs = 2000
const concurrencyMax = 16
/**
 * A lookup costs a request per group, so all partitions share it for this long. A group that it lacks is too new to have
 * read a value whose tombstone has expired, and gets what it would have got if it had started that much later.
 */
const reuseMs = 60_000

export class UnreadOffsets {
  readonly #deps: UnreadOffsetsDeps
  #lookup: { readonly result: Promise<Lowest | undefined>; expiresAtMs: number } | undefined

  constructor(deps: UnreadOffsetsDeps) {
    this.#deps = deps
  }

  /** Infinity if no group reads the partition, and 0 if a coordinator does not respond. */
  async startOf(id: PartitionId): Promise<number> {
    const lowest = await this.#lowest()
    if (lowest === undefined) return 0
    return Math.min(
      lowest.offsets.get(partitionKey(id)) ?? Infinity,
      this.#deps.services.sole.backlogs?.startOf(id) ?? Infinity,
    )
  }

  async holdOf(id: PartitionId): Promise<CompactionHold | undefined> {
    if (this.#deps.services.sole.compactionHolds?.mayExist() !== true) return undefined
    const lowest = await this.#lowest()
    return lowest === undefined ? { from: 0 } : lowest.holds.get(partitionKey(id))
  }

  /** Makes the next call see the latest commits and group deletions. */
  invalidate(): void {
    this.#lookup = undefined
  }

  async #lowest(): Promise<Lowest | undefined> {
    const clock = longTermOf(this.#deps.ports.clock)
    if (this.#lookup === undefined || this.#lookup.expiresAtMs <= clock.nowMs())
      this.#lookup = { result: this.#lookUp(), expiresAtMs: Infinity }
    const lookup = this.#lookup
    const lowest = await lookup.result
    lookup.expiresAtMs = Math.min(lookup.expiresAtMs, clock.nowMs() + reuseMs)
    return lowest
  }

  /** A broker lists the groups of whichever shards it has, so each leader must have had its shards throughout. */
  async #lookUp(): Promise<Lowest | undefined> {
    const { freshness, services } = this.#deps
    const shards = this.#shards()
    const probes = shards.map((_, index) => {
      const groupId = probeId(index)
      return { groupId, leader: shards[coordinatorPartition(groupId, shards.length)]?.leader }
    })
    if ((await this.#fetchLowest(probes)) === undefined) return undefined
    const leaders = new Set(shards.flatMap(({ leader }) => leader ?? []))
    const lists = await Promise.all(Array.from(leaders, async (id) => this.#groupsAt(id)))
    if (lists.includes(undefined) || !(await freshness.confirm())) return undefined
    if (this.#shards().some(({ leaderEpoch }, index) => leaderEpoch !== shards[index]?.leaderEpoch))
      return undefined
    await services.sole.backlogs?.refresh()
    return this.#fetchLowest(lists.flatMap((list) => list ?? []))
  }

  #shards(): readonly { readonly leader?: NodeId | undefined; readonly leaderEpoch: number }[] {
    const { topics, topicIds } = this.#deps.metadata.current()
    const id = topicIds.get(offsetsTopic)
    return id === undefined ? [] : [...(topics.get(id)?.partitions ?? [])]
  }

  async #groupsAt(leader: NodeId): Promise<readonly CoordinatedGroup[] | undefined> {
    const call = { api: 'list-groups', request: {} } as const
    const listed = await this.#deps.peerConnections.request(leader, call, { timeoutMs })
    if (listed?.ok !== true) return undefined
    return listed.value.groups.map(({ groupId }) => ({ groupId, leader }))
  }

  /** Undefined unless every request succeeds. */
  async #fetchLowest(groups: readonly CoordinatedGroup[]): Promise<Lowest | undefined> {
    const { peerConnections, background, services } = this.#deps
    const { offsets, holds }: Lowest = { offsets: new Map(), holds: new Map() }
    let fetchedCount = 0
    let hasFailed = false
    await mapBounded(concurrencyMax, groups, async ({ groupId, leader }) => {
      if (hasFailed || leader === undefined || background.signal.aborted) return
      const request = { groupId, partitions: 'all', isStableRequired: false } as const
      const call = { api: 'fetch-offsets', request } as const
      const fetched = await peerConnections.request(leader, call, { timeoutMs })
      if (fetched?.ok !== true) {
        hasFailed = true
        return
      }
      fetchedCount += 1
      for (const { committed, ...id } of fetched.value.partitions) {
        const key = partitionKey(id)
        const from = committed?.offset ?? 0
        offsets.set(key, Math.min(offsets.get(key) ?? Infinity, from))
        const isHold = services.sole.compactionHolds?.isHold(committed?.metadata ?? '') === true
        if (isHold && from < (holds.get(key)?.from ?? Infinity)) holds.set(key, { from, groupId })
      }
    })
    return fetchedCount === groups.length ? { offsets, holds } : undefined
  }
}

/**
 * Only a broker that has loaded a shard responds to a request for one of its groups. These IDs are numbers in base 31,
 * so they have consecutive hashes, and the first N belong to N different shards.
 */
function probeId(index: number): string {
  const digits = [3, 2, 1, 0].map((power) => Math.floor(index / 31 ** power) % 31)
  return String.fromCodePoint(...digits.map((digit) => 0x41 + digit))
}
