/**
 * What mirrors add to the group coordinator. Each round of offset synchronization reads the local offsets together
 * with a new fence, and its commits must carry that fence. A late commit of an earlier round therefore stores nothing.
 */
import { type CommitRule, type ShardKey } from '../../../log/coordinators/core/group/view.ts'
import { type GroupAccess, type GroupFeature } from '../../../log/coordinators/group-feature.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type OffsetShard } from '../core/api/mirrors.ts'
import {
  applyMirrorRules,
  fencedMirrorCommit,
  offsetsOnMirrorTopics,
} from '../core/group-offsets.ts'

export class OffsetFence implements GroupFeature {
  readonly commitRule: CommitRule = {
    fence: ({ shard }, request) => {
      const { mirror } = request
      if (mirror === undefined) return undefined
      const isCurrent = mirror.fence === this.#fences.get(shard)?.get(mirror.sourceId)
      return isCurrent ? undefined : fencedMirrorCommit(request)
    },
    apply: applyMirrorRules,
  }

  readonly #entropy: Ports['entropy']
  readonly #coordinator: GroupAccess
  /** By source cluster. A new coordinator has no fence, and so rejects all older commits. */
  readonly #fences = new WeakMap<ShardKey, Map<string, string>>()

  constructor(entropy: Ports['entropy'], coordinator: GroupAccess) {
    this.#entropy = entropy
    this.#coordinator = coordinator
  }

  /**
   * Reads the offsets on a mirror's topics in each shard of this broker, and fences the mirror's commits that are still
   * in flight. A shard that does not respond in time is omitted.
   */
  async advance(sourceId: string, deadlineAtMs: number): Promise<readonly OffsetShard[]> {
    const shards = await this.#coordinator.decideOnAll((view) => {
      const fence = this.#entropy.uuid()
      this.#fences.getOrInsert(view.shard, new Map()).set(sourceId, fence)
      return decided([], { fence, offsets: offsetsOnMirrorTopics(view, sourceId) })
    }, deadlineAtMs)
    return Array.from(shards, ([partition, read]) => ({ partition, ...read }))
  }
}
