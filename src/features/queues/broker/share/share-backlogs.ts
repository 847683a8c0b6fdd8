/**
 * This broker's copy of where the unfinished jobs of all share groups begin. An outdated copy lacks the newest
 * groups, so retention refreshes it first, and deletes nothing by age while a share coordinator does not respond.
 */
import { type NodeId, offset, partitionIndex, type TopicId } from '../../../../base/id.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type ShareBacklog, type ReadShareBacklogsResponse } from '../../core/api/share-groups.ts'
import { type NodeConfigContext } from '../../../../config/effective-config.ts'
import { groupConfig } from '../../../../config/settings/group-settings.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { type Partitions } from '../../../../log/partitions/partitions.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { type MetadataPublisher } from '../../../../cluster/raft/metadata-publisher.ts'
import { Coalescer } from '../../../../runtime/coalescer.ts'
import { type LeaderCalls } from '../../../../log/state-machine/leader-calls.ts'

export interface BacklogDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly metadata: Pick<MetadataPublisher, 'current'>
  readonly nodeConfig: NodeConfigContext
  readonly leaderCalls: LeaderCalls
  readonly partitions: Partitions
}

const timeoutMs = 2000

export class ShareBacklogs {
  /** Increases whenever the copy changes. */
  version = 0
  readonly #deps: BacklogDeps
  /** The last response of each partition of `__share_group_state`. */
  readonly #byShard = new Map<number, ReadShareBacklogsResponse>()
  /** By topic, then by group, then by partition. */
  #byTopic = new Map<TopicId, Map<string, Map<number, ShareBacklog>>>()
  readonly #reads = new Coalescer(async () => this.#readAll())
  #isBlocked = false
  #isOutdated = false

  constructor(deps: BacklogDeps) {
    this.#deps = deps
  }

  /** Whether every share coordinator responded to the last refresh. */
  get isComplete(): boolean {
    return !this.#isOutdated && this.#byShard.size >= this.#shards().length
  }

  /** Whether the last refresh left the copy incomplete. Before the first one, an incomplete copy is no fault. */
  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** A share coordinator that does not respond keeps its last response. */
  async refresh(): Promise<void> {
    await this.#reads.run()
    this.#isBlocked = !this.isComplete
  }

  /** The groups that read a topic now. */
  async groupsOf(topicId: TopicId): Promise<readonly string[]> {
    await this.refresh()
    return [...(this.#byTopic.get(topicId)?.keys() ?? [])]
  }

  /** Whether a group has read any topic. */
  hasGroup(groupId: string): boolean {
    return this.#byTopic.values().some((groups) => groups.has(groupId))
  }

  /** The backlog of each group that reads the topic. In a partition that was added since, all records are unfinished. */
  of({ topicId, partition }: PartitionId): readonly ShareBacklog[] {
    return Array.from(this.#byTopic.get(topicId) ?? [], ([groupId, partitions]) => {
      const [first] = partitions.values()
      const starts = { startOffset: offset(0), firstJobOffset: offset(0) }
      return (
        partitions.get(partition) ?? {
          groupId,
          topicId,
          partition,
          ...starts,
          ...(first?.isQueue && { isQueue: true }),
        }
      )
    })
  }

  /** The backlogs whose jobs must be kept. */
  retained(id: PartitionId): readonly ShareBacklog[] {
    const { metadata, nodeConfig } = this.#deps
    return this.of(id).filter(
      ({ groupId, isQueue }) =>
        isQueue === true &&
        groupConfig(metadata.current(), nodeConfig, groupId)['sluice.share.retain.unfinished'],
    )
  }

  #shards(): readonly { readonly leader?: NodeId | undefined }[] {
    const image = this.#deps.metadata.current()
    const id = image.topicIds.get(shareStateTopic)
    return id === undefined ? [] : (image.topics.get(id)?.partitions ?? [])
  }

  async #readAll(): Promise<void> {
    const { ports, leaderCalls } = this.#deps
    const limits = { deadlineAtMs: ports.clock.nowMs() + timeoutMs }
    const reads = this.#shards().map(async (_, index) => {
      const knownRevision = this.#byShard.get(index)?.revision ?? ''
      const request = { partition: partitionIndex(index), knownRevision }
      const call = { api: 'read-share-backlogs', request } as const
      const read = await leaderCalls.call(
        () => this.#shards()[index]?.leader,
        () => call,
        limits,
      )
      if (read?.ok !== true) return undefined
      return read.value.revision === knownRevision ? [] : [{ index, ...read.value }]
    })
    // Both maps change together, so that `isComplete` never precedes the backlogs.
    const responses = await Promise.all(reads)
    this.#isOutdated = responses.includes(undefined)
    const changed = responses.flatMap((response) => response ?? [])
    if (changed.length === 0) return
    for (const { index, ...response } of changed) this.#byShard.set(index, response)
    this.version += 1
    const all = [...this.#byShard.values()].flatMap(({ backlogs }) => backlogs)
    this.#byTopic = new Map()
    for (const [topicId, ofTopic] of Map.groupBy(all, (one) => one.topicId)) {
      const groups = Array.from(
        Map.groupBy(ofTopic, (one) => one.groupId),
        ([groupId, own]) => [groupId, new Map(own.map((one) => [one.partition, one]))] as const,
      )
      this.#byTopic.set(topicId, new Map(groups))
    }
  }
}
