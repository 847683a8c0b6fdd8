/**
 * Describes, alters and deletes the offsets of share groups for the group coordinator. The coordinator knows whether a
 * group has members, but the offsets are in `__share_group_state`, possibly on another broker. A change therefore takes
 * two steps, and joins are blocked between them.
 */
import { type Offset, offset, partitionKey } from '../../../base/id.ts'
import {
  type DeleteGroupsResponse,
  joiningEpoch,
} from '../../../protocol/core/api/consumer-groups.ts'
import {
  type ItemError,
  type Outcome,
  type Rejection,
  reject,
} from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import {
  type AlterShareOffsetsRequest,
  type AlterShareOffsetsResponse,
  type DescribeShareOffsetsRequest,
  type DescribeShareOffsetsResponse,
  type ResetShareStateRequest,
  type ResetShareStateResponse,
  type ShareGroupHeartbeatRequest,
  type ShareProgress,
  type ShareStart,
  type ShareState,
} from '../core/api/share-groups.ts'
import { decideShareGroupIsEmpty } from '../core/coordinator/share-decisions.ts'
import { type PartitionId } from '../../../log/partitions/core/fetch-session.ts'
import { decodeShare, shareLag } from '../core/partition/saved-share.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type DeleteGroups, type GroupAccess } from '../../../log/coordinators/group-feature.ts'

/** Access to `__share_group_state` and to partition leaders. */
export interface ShareStorage {
  /** Creates the topic if it does not exist. Rejects while the cluster does not support share groups. */
  readonly prepare: (context: RequestContext) => Promise<Rejection | undefined>
  readonly reset: (
    request: ResetShareStateRequest,
    context: RequestContext,
  ) => Promise<Outcome<ResetShareStateResponse>>
  /** Returns the earliest or latest offsets, keyed by `partitionKey`. */
  readonly listOffsets: (
    partitions: readonly PartitionId[],
    type: 'earliest' | 'latest',
  ) => Promise<ReadonlyMap<string, Offset>>
}

interface ShareOffsetsDeps extends Pick<GroupAccess, 'topics' | 'history' | 'decide'> {
  readonly storage: ShareStorage
}

const resetAttemptCountMax = 3

export class ShareOffsets {
  readonly #deps: ShareOffsetsDeps
  /** Groups whose offsets are being changed. */
  readonly #busy = new Set<string>()

  constructor(deps: ShareOffsetsDeps) {
    this.#deps = deps
  }

  /** Rejects a join until the share state topic exists. */
  async refuseJoin(
    { memberEpoch }: ShareGroupHeartbeatRequest,
    context: RequestContext,
  ): Promise<Rejection | undefined> {
    return memberEpoch === joiningEpoch ? this.#deps.storage.prepare(context) : undefined
  }

  /** Rejects a request while the group's offsets are being changed. */
  refuseBusy(groupId: string): Rejection | undefined {
    if (!this.#busy.has(groupId)) return undefined
    const message = `The offsets of group ${groupId} are being changed: try again shortly.`
    return reject('COORDINATOR_LOAD_IN_PROGRESS', message)
  }

  /** Returns a share group's progress in each partition. Any other group ID has no partitions. */
  async describe(
    { groupId, isTokenOnly }: DescribeShareOffsetsRequest,
    context: RequestContext,
  ): Promise<Outcome<DescribeShareOffsetsResponse>> {
    const { storage, topics } = this.#deps
    const isShare = await this.#isShareGroup(groupId, context)
    if (!isShare.ok) return isShare
    if (!isShare.value) return { ok: true, value: { partitions: [] } }
    const read = await storage.reset({ groupId, partitions: [] }, context)
    if (!read.ok) return read
    const { token } = read.value
    if (isTokenOnly === true)
      return { ok: true, value: { partitions: [], ...(token !== undefined && { token }) } }
    const states = read.value.partitions.filter(({ topicId }) => topics().byId(topicId))
    const [starts, ends] = await Promise.all([
      storage.listOffsets(states, 'earliest'),
      storage.listOffsets(states, 'latest'),
    ])
    const partitions = states.map((state) => {
      const key = partitionKey(state)
      const start = starts.get(key)
      // Without the log start offset, the lag would include deleted records.
      return progressOf(
        state,
        start === undefined ? { start: 0, end: undefined } : { start, end: ends.get(key) },
      )
    })
    return { ok: true, value: { partitions } }
  }

  async alter(
    { groupId, partitions: requested, token }: AlterShareOffsetsRequest,
    context: RequestContext,
  ): Promise<Outcome<AlterShareOffsetsResponse>> {
    const { storage, history } = this.#deps
    const partitions = requested.map(({ topicId, partition }) => {
      const error = this.#validatePartition({ topicId, partition })
      return { topicId, partition, ...(error && { error }) }
    })
    const changes = requested.filter((_, index) => partitions[index]?.error === undefined)
    const createIfMissing = requested.some(({ startOffset }) => startOffset !== undefined)
    const rejection = (await storage.prepare(context)) ?? this.refuseBusy(groupId)
    if (rejection !== undefined) return rejection
    return this.#whileBusy([groupId], async () => {
      const request = { groupId, partitions: changes, ...(token !== undefined && { token }) }
      const reset = await this.#reset(request, { createIfMissing }, context)
      if (!reset.ok) return reset
      history.recordEvent(
        groupId,
        `offsets were ${createIfMissing ? 'set' : 'deleted'} by ${context.clientId}`,
      )
      return { ok: true, value: { partitions } }
    })
  }

  /**
   * Deletes the offsets of any share groups in the list, then deletes the groups through `remove`. In the opposite
   * order, a crash would leave offsets behind for the next group with that ID.
   */
  async delete(
    groupIds: readonly string[],
    context: RequestContext,
    remove: DeleteGroups,
  ): Promise<Outcome<DeleteGroupsResponse>> {
    const rejections = new Map<string, Rejection>()
    const shareGroupIds: string[] = []
    for (const groupId of new Set(groupIds)) {
      const isShare = await this.#isShareGroup(groupId, context)
      if (isShare.ok && isShare.value) shareGroupIds.push(groupId)
      else if (!isShare.ok && groupId !== '') rejections.set(groupId, isShare)
    }
    const busy = shareGroupIds
      .map((groupId) => this.refuseBusy(groupId))
      .find((one) => one !== undefined)
    if (busy !== undefined) return busy
    return this.#whileBusy(shareGroupIds, async () => {
      for (const groupId of shareGroupIds) {
        const rejection = await this.#deleteOffsets(groupId, context)
        if (rejection !== undefined) rejections.set(groupId, rejection)
      }
      const removed = await remove(groupIds.filter((groupId) => !rejections.has(groupId)))
      if (!removed.ok) return removed
      const results = new Map(removed.value.groups.map((group) => [group.groupId, group]))
      for (const [groupId, { code, message }] of rejections)
        results.set(groupId, { groupId, error: { code, message } })
      const groups = groupIds.map((groupId) => results.get(groupId) ?? { groupId })
      return { ok: true, value: { groups } }
    })
  }

  async #deleteOffsets(groupId: string, context: RequestContext): Promise<Rejection | undefined> {
    const request = { groupId, partitions: [], forgetsAll: true } as const
    const outcome = await this.#reset(request, { createIfMissing: false }, context)
    return outcome.ok ? undefined : outcome
  }

  /**
   * The token is read before the group is checked to be empty, so a delayed request cannot undo later changes. A
   * client's token takes precedence: it is older, and also covers a delay between the client and this coordinator.
   * Kafka's requests have none, but a Kafka client closes its connection when a request times out.
   */
  async #reset(
    request: ResetShareStateRequest,
    options: { readonly createIfMissing: boolean },
    context: RequestContext,
  ): Promise<Outcome<ResetShareStateResponse>> {
    const { storage, decide } = this.#deps
    const { groupId } = request
    for (let attempt = 0; attempt < resetAttemptCountMax; attempt++) {
      const read = await storage.reset({ groupId, partitions: [] }, context)
      if (!read.ok) return read
      const empty = await decide(groupId, context, (view) =>
        decideShareGroupIsEmpty(view, groupId, options),
      )
      if (!empty.ok) return empty
      if (context.signal?.aborted === true)
        return reject('REQUEST_TIMED_OUT', 'The client has disconnected; nothing was changed.')
      const token = request.token ?? read.value.token
      const outcome = await storage.reset(
        { ...request, ...(token !== undefined && { token }) },
        context,
      )
      if (!outcome.ok || outcome.value.isStale !== true) return outcome
      if (request.token !== undefined) {
        const message = `The token for group ${groupId} has expired, or its offsets have changed. Request a new token.`
        return reject('STALE_MEMBER_EPOCH', message)
      }
    }
    return reject(
      'COORDINATOR_LOAD_IN_PROGRESS',
      `The offsets of group ${groupId} are still changing: try again shortly.`,
    )
  }

  async #isShareGroup(groupId: string, context: RequestContext): Promise<Outcome<boolean>> {
    return this.#deps.decide(groupId, context, ({ groups }) =>
      decided([], groups.group(groupId)?.type === 'share'),
    )
  }

  async #whileBusy<T>(
    groupIds: readonly string[],
    work: () => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> {
    for (const groupId of groupIds) this.#busy.add(groupId)
    try {
      return await work()
    } finally {
      for (const groupId of groupIds) this.#busy.delete(groupId)
    }
  }

  #validatePartition({ topicId, partition }: ShareStart): ItemError | undefined {
    if (this.#deps.topics().byId(topicId)?.partitions[partition] !== undefined) return undefined
    const message = `There is no partition ${partition} of a topic with the ID ${topicId}.`
    return { code: 'UNKNOWN_TOPIC_OR_PARTITION', message }
  }
}

/** Records that retention has deleted can no longer be delivered, so they are not counted. */
function progressOf(
  { state, ...topicPartition }: ShareState,
  log: { readonly start: number; readonly end: Offset | undefined },
): ShareProgress {
  const saved = decodeShare(state)
  const counts = { inFlightCount: 0, retryCount: 0 }
  for (const { first, last, phase, deliveryCount } of saved.open) {
    const count = Math.max(0, last + 1 - Math.max(first, log.start))
    if (phase === 'held') counts.inFlightCount += count
    if (phase === 'free' && deliveryCount > 0) counts.retryCount += count
  }
  return {
    ...topicPartition,
    startOffset: offset(saved.open[0]?.first ?? saved.endOffset),
    ...(log.end !== undefined && {
      endOffset: log.end,
      lag: shareLag(saved, { start: log.start, end: log.end }),
    }),
    ...counts,
    deadCount: saved.deadCount,
  }
}
