/**
 * Handles share fetches on the partition leader, like Kafka's SharePartitionManager. It applies the acknowledgements,
 * waits for and acquires records, and responds once all changes are saved.
 *
 * Invariants:
 * - An acknowledgement is confirmed, and a record delivered, only after the share coordinator has stored the change
 *   under this broker's claim. A deposed leader therefore delivers nothing.
 * - Acquired records that cannot be sent are released without counting as a delivery.
 */
import { offset, partitionKey } from '../../../../base/id.ts'
import { type ItemError, type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../../../protocol/core/api/fetch.ts'
import { isValidReport } from '../../core/api/jobs.ts'
import { packAcquired, unpackAccepts } from '../../core/api/packed-shares.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import {
  type OffsetRange,
  type SharePartitionFetch,
  type SharePartitionFetched,
  type ShareFetchRequest,
  type ShareFetchResponse,
  isAdministrative,
  acceptLingerMs,
} from '../../core/api/share-groups.ts'
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { type OrderedShare } from '../../core/health.ts'
import { type Acquisition, type FetchBudget, hasBudget } from '../../core/partition/acquisition.ts'
import { type Holder } from '../../core/partition/open-ranges.ts'
import { type Metric, metric } from '../../../../ports/telemetry.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { coordinatorTopic } from '../../../../log/broker/handlers/find-coordinator.ts'
import { LeaderShareGroup } from './leader-share-group.ts'
import { LeaderSharePartition, readRetryMs } from './leader-share-partition.ts'
import { originsOf } from './origin-cache.ts'
import { shareCoordinatorTopic, shareStorage } from './share-storage.ts'

/** After a disconnect, a member's locks expire this soon unless it renews them over another connection. */
const reconnectGraceMs = 3000
/** The limits of an SDK worker's lock duration. */
const lockLimitsMs = { min: 1000, max: 3_600_000 }
/** The part of a request's timeout that is reserved for the save. */
const saveMarginMs = 250
/** How long a fetch of one priority level waits for permits. Its worker reserves the level's turn for only 400 ms. */
const levelWaitMs = 250

const reportsThrottled: ItemError = {
  code: 'THROTTLED',
  message: 'Too many job reports are waiting to be stored: try again shortly.',
}

/** The progress of one partition of a request. */
interface PartitionCall {
  readonly entry: SharePartitionFetch
  readonly share: LeaderSharePartition | undefined
  error: ItemError | undefined
  acknowledgeError: ItemError | undefined
  lost: readonly OffsetRange[]
  discarded: readonly OffsetRange[]
  acquisition: Acquisition | undefined
  /** The state version that must be saved before responding, or 0 for none. */
  version: number
}

/** A request and the values derived from it and from the group's settings. */
interface ShareCall {
  readonly request: ShareFetchRequest
  readonly context: RequestContext
  readonly holder: Holder
  readonly isolation: Isolation
}

/** A connection of members, and the groups in which it may hold locks. */
interface MemberConnection {
  readonly id: number
  readonly groupIds: Set<string>
}

export class SharePartitionManager {
  readonly #deps: BrokerDeps
  readonly #groups = new Map<string, LeaderShareGroup>()
  readonly #connections = new WeakMap<AbortSignal, MemberConnection>()
  #connectionCount = 0

  constructor(deps: BrokerDeps) {
    this.#deps = deps
  }

  async fetch(
    request: ShareFetchRequest,
    context: RequestContext,
  ): Promise<Outcome<ShareFetchResponse>> {
    const { groupId, memberId, partitions } = request
    if (groupId === '' || memberId === '')
      return reject('INVALID_REQUEST', 'A share fetch requires a group ID and a member ID.')
    if (new Set(partitions.map(partitionKey)).size < partitions.length)
      return reject('INVALID_REQUEST', 'A share fetch must not list a partition twice.')
    // A job can be cancelled before any group has joined, and so before the topic for share state exists.
    if (
      coordinatorTopic(this.#deps, shareCoordinatorTopic) === undefined &&
      partitions.some(hasDiscard)
    ) {
      const unprepared = await shareStorage(this.#deps).prepare(context)
      if (unprepared !== undefined) return unprepared
    }
    const forgetIfUnused = (): void => {
      if (this.#groups.get(groupId)?.isUnused === true) this.#groups.delete(groupId)
    }
    const group = this.#groups.getOrInsertComputed(
      groupId,
      () => new LeaderShareGroup(this.#deps, groupId, forgetIfUnused),
    )
    group.userCount += 1
    try {
      const call = this.#callOf(request, context, group.config())
      return { ok: true, value: await this.#serve(group, call) }
    } finally {
      group.userCount -= 1
      forgetIfUnused()
    }
  }

  /** The loaded share-partitions of groups with limits per key. */
  orderedShares(): readonly OrderedShare[] {
    return [...this.#groups.values()].flatMap((group) =>
      group.shares().flatMap((share) => share.orderedShare() ?? []),
    )
  }

  metrics(): readonly Metric[] {
    const shares = this.orderedShares()
    const samplesOf = (valueOf: (share: OrderedShare) => number): Metric['samples'] =>
      shares.map((share) => {
        const { groupId: consumergroup, topic, partition } = share
        return {
          labels: { consumergroup, topic, partition: String(partition) },
          value: valueOf(share),
        }
      })
    if (shares.length === 0) return []
    return [
      metric(
        'sluice_share_group_blocked_records',
        samplesOf(({ blockedCount }) => blockedCount),
      ),
      metric(
        'sluice_share_group_lookahead_full',
        samplesOf(({ isStalled }) => Number(isStalled)),
      ),
      metric(
        'sluice_share_group_lookahead_paused',
        samplesOf(({ isPaused }) => Number(isPaused)),
      ),
    ]
  }

  async #serve(group: LeaderShareGroup, call: ShareCall): Promise<ShareFetchResponse> {
    const { request, context, holder, isolation } = call
    const opened = await group.open(request.partitions, isolation, context)
    const partitionCalls = request.partitions.map((entry, at) =>
      partitionCallOf(unpackAccepts(entry), opened[at]),
    )
    const acknowledgeAll = (): void => {
      for (const item of partitionCalls) acknowledge(item, call, group.config())
    }
    if (mayLinger(request, partitionCalls))
      await group.linger(Math.min(request.waitMsMax, acceptLingerMs), acknowledgeAll)
    else acknowledgeAll()
    const leaving = request.isLeaving === true ? group.shares() : []
    for (const share of leaving) {
      share.state.leave(holder.memberId, share.rules())
      share.stateChanged()
    }
    const isFetch = request.recordCountMax > 0 && request.isLeaving !== true
    const isLimited = isFetch && (await this.#acquire(group, partitionCalls, call))
    if (isFetch && request.worker?.priority !== undefined)
      for (const { share } of partitionCalls) share?.permits.withdraw(holder.memberId)
    const isUnsaved = ({ share, version }: PartitionCall): boolean =>
      share?.saveError(version) !== undefined
    if (leaving.length > 0 || partitionCalls.some(isUnsaved)) await group.save()
    const image = this.#deps.metadata.current()
    const partitions = partitionCalls.flatMap((item) => {
      const hosted = holder.isWorker && item.acquisition ? item.share?.hosted : undefined
      const origins = hosted && originsOf(image, hosted)
      return responseOf(item, call, {
        ...(origins && { origins }),
        // Workers of 0.5.0 report job statuses only if this is set.
        ...(hosted && { tracksJobs: true }),
      })
    })
    return { lockMs: holder.lockMs, partitions, ...(isLimited && { isLimited }) }
  }

  /** Acquires records, waiting if none is available. Returns the response's `isLimited`. */
  async #acquire(
    group: LeaderShareGroup,
    partitionCalls: readonly PartitionCall[],
    { request, context, holder, isolation }: ShareCall,
  ): Promise<boolean> {
    const { ports, fetchBytesMax } = this.#deps
    const { clock } = ports
    const untilMs = clock.nowMs() + request.waitMsMax
    let limitedUntilMs: number | undefined
    const budget: FetchBudget = {
      holder,
      takesWholeBatches: request.takesWholeBatches === true,
      remainingCount: request.recordCountMax,
      remainingBytes: Math.max(1, Math.min(request.bytesMax, fetchBytesMax())),
    }
    // Serve the least recently served partition first, so that a busy one cannot starve the others.
    const fetching = partitionCalls
      .filter(({ entry }) => entry.wantsNothing !== true)
      .sort((one, other) => (one.share?.servedAtMs ?? 0) - (other.share?.servedAtMs ?? 0))
    const shares = fetching.flatMap(({ share }) => share ?? [])
    const notifyCount = (): number => shares.reduce((sum, share) => sum + share.notifyCount, 0)
    const hasRecords = (): boolean => shares.some((share) => share.hasRecords(isolation))
    const acquireFromAll = async (): Promise<void> => {
      for (const item of fetching)
        if (hasBudget(budget) && item.share?.hasRecords(isolation) === true)
          await acquireFrom(item, { budget, isolation, context })
    }
    for (;;) {
      // An acquisition has to wait for the next save anyway. Waiting first lets acknowledgements free more in-flight
      // slots for one large response. Acquiring after each acknowledgement would make responses ever smaller.
      // Permits already arrive between saves, and would expire during a slow one.
      if (shares[0]?.needsPermits() === false && hasRecords()) await group.afterSave()
      const seenCount = notifyCount()
      await group.read(acquireFromAll)
      const canRespond =
        budget.remainingCount < request.recordCountMax ||
        fetching.some(({ error }) => error !== undefined) ||
        shares.some((share) => !share.isOwned())
      if (canRespond || this.#deps.background.isClosing) return false
      const asking = shares.filter((share) => share.askForPermits(budget, isolation))
      const isLimited = asking.length > 0 && request.worker?.priority !== undefined
      limitedUntilMs = isLimited ? (limitedUntilMs ?? clock.nowMs() + levelWaitMs) : undefined
      const remainingMs =
        Math.min(context.deadlineAtMs - saveMarginMs, limitedUntilMs ?? untilMs) - clock.nowMs()
      if (remainingMs <= 0 || context.signal?.aborted === true) return isLimited
      const isStuck = hasRecords()
      const ms = !isStuck
        ? remainingMs
        : notifyCount() === seenCount
          ? Math.min(remainingMs, readRetryMs)
          : 0
      const wait = { ...(context.signal && { signal: context.signal }), timeout: { clock, ms } }
      await Notifier.any(
        shares.map(({ changed }) => changed),
        wait,
      )
    }
  }

  #callOf(request: ShareFetchRequest, context: RequestContext, config: GroupConfig): ShareCall {
    const { memberId, worker } = request
    const lockMs =
      worker === undefined
        ? config['share.record.lock.duration.ms']
        : Math.min(lockLimitsMs.max, Math.max(lockLimitsMs.min, worker.lockMs))
    const groupIsolation =
      config['share.isolation.level'] === 'read_committed' ? 'committed' : 'uncommitted'
    const connectionId = this.#connectionIdOf(context.connection, request.groupId)
    const epoch = Math.max(0, worker?.epoch ?? 0)
    const holder = { memberId, isWorker: worker !== undefined, lockMs, connectionId, epoch }
    return { request, context, holder, isolation: worker?.isolation ?? groupIsolation }
  }

  /** Assigns an ID to a connection. When the connection closes, the locks with that ID expire early. */
  #connectionIdOf(connection: AbortSignal | undefined, groupId: string): number {
    if (connection === undefined) return 0
    const known = this.#connections.get(connection)
    if (known !== undefined) {
      // Unloaded groups hold no locks. Dropping them limits the size of the set.
      if (known.groupIds.size > 2 * this.#groups.size) this.#dropUnloaded(known.groupIds)
      known.groupIds.add(groupId)
      return known.id
    }
    const connectionId = ++this.#connectionCount
    const groupIds = new Set([groupId])
    this.#connections.set(connection, { id: connectionId, groupIds })
    const expireLocks = (): void => {
      if (this.#deps.background.isClosing) return
      for (const share of [...groupIds].flatMap((id) => this.#groups.get(id)?.shares() ?? [])) {
        share.state.expireConnectionLocks(connectionId, share.rules().nowMs + reconnectGraceMs)
        share.stateChanged()
      }
    }
    connection.addEventListener('abort', expireLocks, { once: true })
    return connectionId
  }

  #dropUnloaded(groupIds: Set<string>): void {
    for (const id of groupIds) if (!this.#groups.has(id)) groupIds.delete(id)
  }
}

function partitionCallOf(
  entry: SharePartitionFetch,
  opened: LeaderSharePartition | ItemError | undefined,
): PartitionCall {
  const [share, error] =
    opened instanceof LeaderSharePartition ? [opened, undefined] : [undefined, opened]
  return {
    entry,
    share,
    error,
    acknowledgeError: error,
    lost: [],
    discarded: [],
    acquisition: undefined,
    version: 0,
  }
}

/**
 * Whether a worker only completes a few jobs, for which no other job and no caller of `result` waits. A separate write
 * would delay the next job's start. The worker must allow the wait, which would pace one that awaits each response.
 */
function mayLinger(request: ShareFetchRequest, items: readonly PartitionCall[]): boolean {
  if (request.waitMsMax === 0) return false
  if (request.worker === undefined || request.recordCountMax > 0 || items.length === 0) return false
  return items.every(
    ({ share, entry: { acknowledgements: acks } }) =>
      share?.hasSpareCapacity() === true &&
      acks.length > 0 &&
      acks.every(({ type, report }) => type === 'accept' && report === undefined),
  )
}

function acknowledge(
  item: PartitionCall,
  { request, holder }: ShareCall,
  config: GroupConfig,
): void {
  const { share } = item
  const acks = item.entry.acknowledgements
  if (share === undefined) return
  share.noteRequest(request)
  item.acknowledgeError = validateAcks(
    acks,
    holder.isWorker || config['share.renew.acknowledge.enable'],
  )
  for (const ack of acks)
    if (isAdministrative(ack)) item.acknowledgeError ??= share.validateChange(ack)
  if (share.jobs.isFull && acks.some(({ report }) => report !== undefined))
    item.acknowledgeError ??= reportsThrottled
  const versionBefore = share.state.version
  if (item.acknowledgeError === undefined && acks.length > 0) {
    const rules = share.rules()
    item.lost = share.jobs.acknowledgeAll(acks, holder, rules)
    item.discarded = item.lost
      .flatMap((range) => share.state.openWithin(range))
      .filter((one) => one.isDiscarded && one.holder?.memberId === holder.memberId)
      .map(({ first, last }) => ({ first: offset(first), last: offset(last) }))
    // Wait for a save even if nothing changed, because an earlier attempt may have applied the change without saving
    // it. A plain renewal waits only if it reveals a discard, which the next leader must know too.
    const isPlainRenewal = acks.every(
      ({ type, report }) => type === 'renew' && report === undefined,
    )
    if (!isPlainRenewal || item.discarded.length > 0) item.version = share.state.version
  }
  if (share.state.version !== versionBefore || share.isSaveDue()) share.stateChanged()
}

function validateAcks(
  acks: SharePartitionFetch['acknowledgements'],
  mayRenew: boolean,
): ItemError | undefined {
  const code = 'INVALID_REQUEST'
  if (acks.some(({ first, last }) => first > last))
    return { code, message: 'The last offset of an acknowledgement is below its first offset.' }
  if (
    acks.some(
      ({ first, last, report }) => report !== undefined && (first < last || !isValidReport(report)),
    )
  )
    return { code, message: 'A job report must be about one record, and within the size limits.' }
  if (mayRenew || acks.every(({ type }) => type !== 'renew')) return undefined
  return { code, message: 'The group has share.renew.acknowledge.enable=false.' }
}

async function acquireFrom(
  item: PartitionCall,
  options: Pick<ShareCall, 'isolation' | 'context'> & { readonly budget: FetchBudget },
): Promise<void> {
  const { share } = item
  if (share === undefined) return
  const { acquisition, error } = await share.acquire(
    options.budget,
    options.isolation,
    options.context,
  )
  if (acquisition.acquired.length === 0) {
    item.error = error
    return
  }
  item.acquisition = acquisition
  item.version = share.state.version
}

/** Builds a partition's response, if it has anything to report. Releases acquired records that cannot be sent. */
function responseOf(
  item: PartitionCall,
  { request, holder, context }: ShareCall,
  ofTopic: Pick<SharePartitionFetched, 'origins' | 'tracksJobs'>,
): readonly SharePartitionFetched[] {
  const { entry, share, lost, discarded } = item
  const unsaved = share?.saveError(item.version)
  let { acquisition } = item
  if (share && acquisition && (unsaved !== undefined || context.signal?.aborted === true)) {
    for (const range of acquisition.acquired)
      share.state.acknowledge({ ...range, type: 'return' }, holder, share.rules())
    share.stateChanged()
    acquisition = undefined
  }
  if (share && acquisition?.keyClaims.some(({ status }) => status !== 'granted') === true) {
    acquisition.remove(share.keyLocks.withhold(acquisition.keyClaims, holder, share.rules()))
    share.stateChanged()
    if (acquisition.acquired.length === 0) acquisition = undefined
  }
  const rules = acquisition && share?.rules()
  const byKey = acquisition && share?.state.byKey
  if (share && acquisition && rules?.countsStarts === true && !holder.isWorker) {
    // Kafka's share consumers cannot report a start, so their deliveries count from now.
    for (const range of acquisition.acquired)
      share.state.acknowledge({ ...range, type: 'start' }, holder, rules)
    share.stateChanged()
  }
  const hasAcks = entry.acknowledgements.length > 0
  const error = entry.wantsNothing === true ? undefined : (item.error ?? unsaved)
  const acknowledgeError = hasAcks ? (item.acknowledgeError ?? unsaved) : undefined
  if (!hasAcks && error === undefined && acquisition === undefined) return []
  const { topicId, partition } = entry
  const { acquired = [], records = [] } = acquisition ?? {}
  const errors = { ...(error && { error }), ...(acknowledgeError && { acknowledgeError }) }
  const forWorker = holder.isWorker && {
    ...ofTopic,
    ...(discarded.length > 0 && { discarded }),
    ...(byKey?.settings.isOrdered === true && { isOrdered: true as const }),
    ...(rules?.countsStarts === true && { reportsStarts: true as const }),
  }
  const fetched = { topicId, partition, ...errors, lost, acquired, records, ...forWorker }
  return [byKey && request.worker?.unpacks === true ? packAcquired(fetched) : fetched]
}

function hasDiscard({ acknowledgements }: SharePartitionFetch): boolean {
  return acknowledgements.some(({ type }) => type === 'discard')
}
