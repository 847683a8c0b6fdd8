/**
 * A snapshot of this cluster's committed offsets on a mirror's topics. Reading it fences the mirror's earlier commits
 * at every group coordinator, so only commits made through the latest snapshot are accepted.
 */
import { type NodeId } from '../../../base/id.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { type CommitOffsetsRequest } from '../../../protocol/core/api/group-offsets.ts'
import { offsetsTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type LocalOffset } from '../core/api/mirrors.ts'
import { coordinatorPartition } from '../../../log/coordinators/core/coordinator-partition.ts'
import { type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { gatherReports, type MirrorReports } from './reports.ts'

const timeoutMs = 3000

export const noCoordinator: ItemError = {
  code: 'COORDINATOR_NOT_AVAILABLE',
  message: 'its coordinator in this cluster does not respond.',
}

/** The coordinator of one `__consumer_offsets` partition. */
interface Coordinator {
  readonly nodeId: NodeId
  readonly fence: string
}

export class LocalOffsets {
  /** The leaders' reports, which arrive in the same responses. */
  readonly reports: MirrorReports['reports']
  readonly #deps: MirrorDeps
  readonly #sourceId: string
  readonly #shardCount: number
  readonly #coordinators = new Map<number, Coordinator>()
  readonly #byGroup = new Map<string, LocalOffset[]>()

  private constructor(deps: MirrorDeps, sourceId: string, { reports, shards }: MirrorReports) {
    this.#deps = deps
    this.#sourceId = sourceId
    this.reports = reports
    const { partitions = [] } = offsetsTopicOf(deps) ?? {}
    this.#shardCount = partitions.length
    for (const [index, { leader: nodeId }] of partitions.entries()) {
      if (nodeId === undefined) continue
      const shard = shards.get(nodeId)?.find(({ partition }) => partition === index)
      if (shard === undefined) continue
      this.#coordinators.set(index, { nodeId, fence: shard.fence })
      for (const one of shard.offsets)
        if (this.#byGroup.get(one.groupId)?.push(one) === undefined)
          this.#byGroup.set(one.groupId, [one])
    }
  }

  static async read(deps: MirrorDeps, sourceId: string): Promise<LocalOffsets> {
    const request = { sourceId, aborted: [], fencesOffsets: true } as const
    return new LocalOffsets(deps, sourceId, await gatherReports(deps, request, timeoutMs))
  }

  /** False until the first group in this cluster triggers the creation of `__consumer_offsets`. */
  hasOffsetsTopic(): boolean {
    return this.#shardCount > 0
  }

  /** Whether every coordinator has responded. */
  isComplete(): boolean {
    return this.#coordinators.size === this.#shardCount
  }

  /** The groups for which the mirror has committed an offset. */
  mirroredGroups(): readonly string[] {
    return [...this.#byGroup]
      .filter(([, offsets]) => offsets.some(({ mirroredOffset }) => mirroredOffset !== undefined))
      .map(([groupId]) => groupId)
  }

  /** Returns a group's offsets, or undefined if its coordinator does not respond. */
  of(groupId: string): readonly LocalOffset[] | undefined {
    if (this.hasOffsetsTopic() && this.#coordinatorOf(groupId) === undefined) return undefined
    return this.#byGroup.get(groupId) ?? []
  }

  async commit(
    groupId: string,
    partitions: CommitOffsetsRequest['partitions'],
  ): Promise<ItemError | undefined> {
    const { callBroker, registrationState, ports } = this.#deps
    const coordinator = this.#coordinatorOf(groupId)
    // A broker that was paused may not know that a topic is promoted, and that its groups have resumed.
    if (coordinator === undefined || !registrationState.isCertain(ports.clock.nowMs()))
      return noCoordinator
    const { nodeId, fence } = coordinator
    const request = { groupId, partitions, mirror: { sourceId: this.#sourceId, fence } }
    const outcome = await callBroker(nodeId, { api: 'commit-offsets', request }, timeoutMs)
    if (outcome?.ok !== true) return outcome ?? noCoordinator
    return outcome.value.partitions.find(({ error }) => error !== undefined)?.error
  }

  #coordinatorOf(groupId: string): Coordinator | undefined {
    if (!this.hasOffsetsTopic()) return undefined
    return this.#coordinators.get(coordinatorPartition(groupId, this.#shardCount))
  }
}

/** Looking up any group's coordinator creates `__consumer_offsets`. */
export async function createOffsetsTopic(deps: MirrorDeps): Promise<void> {
  const { callBroker, identity, applied, ports, background } = deps
  const request = { type: 'group', keys: ['sluice-mirror'] } as const
  await callBroker(identity.nodeId, { api: 'find-coordinator', request }, timeoutMs)
  const wait = { signal: background.signal, timeout: { clock: ports.clock, ms: timeoutMs } }
  await applied.until(() => offsetsTopicOf(deps) !== undefined, wait)
}

function offsetsTopicOf({ metadata }: MirrorDeps): TopicImage | undefined {
  const { topicIds, topics } = metadata.current()
  const id = topicIds.get(offsetsTopic)
  return id === undefined ? undefined : topics.get(id)
}
