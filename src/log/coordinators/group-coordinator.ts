/**
 * A broker's group coordinator, the counterpart of Kafka's `GroupCoordinatorService`. It handles requests for the
 * groups whose `__consumer_offsets` partition this broker leads. Each such partition has a `GroupShardService` from the
 * time its log is loaded until the leadership ends.
 */
import { type PartitionIndex } from '../../base/id.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { type DescribedGroup, type ListedGroup } from '../../protocol/core/api/consumer-groups.ts'
import {
  type ItemError,
  type Outcome,
  reject,
  type Rejection,
} from '../../protocol/core/api/error-code.ts'
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
} from '../../protocol/core/api/group-offsets.ts'
import { type ExplainResponse } from '../../protocol/core/api/explain.ts'
import { offsetsTopic } from '../../protocol/core/api/internal-topics.ts'
import { type CoordinatorMarker } from '../../protocol/core/api/stale-marker.ts'
import { type AddPartitionsToTransactionResponse } from '../../protocol/core/api/transactions.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Settings } from '../../config/settings.ts'
import { coordinatorPartition } from './core/coordinator-partition.ts'
import {
  decideDeleteGroups,
  decideDescribeGroups,
  decideListGroups,
  isStopped,
} from './core/group/group-admin.ts'
import { GroupStateMachine, type RevisedState } from './core/group/group-state-machine.ts'
import {
  committedPositions,
  type CommittedPosition,
  decideFetchOffsets,
  type TransactionEnd,
  endedEpochOf,
} from './core/group/offsets.ts'
import { isAbandoned } from './core/group/offset-expiry.ts'
import { groupRecordCodec } from './core/group/record-codec.ts'
import { type GroupRecord } from './core/group/records.ts'
import { groupSettingsOf } from './core/group/settings.ts'
import { SubscriptionResolver } from './core/group/subscription-resolver.ts'
import { type GroupDecision, type GroupsView } from './core/group/view.ts'
import { decided } from '../state-machine/core/state-machine.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type AddPartitionsToTransaction } from '../partitions/transaction-verifier.ts'
import { type Ports } from '../../ports/ports.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type TimerWheel } from '../../runtime/timer-wheel.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { type StateMachineSpec, type CoordinatorShard } from '../state-machine/coordinator-shard.ts'
import { type Authorizer, type Requester } from '../../cluster/access/core/authorizer.ts'
import { mayDescribe } from '../../protocol/core/api/guards.ts'
import { type GroupServiceDeps } from './group-service-deps.ts'
import { GroupShardService } from './group-shard-service.ts'
import { GroupHistory } from './group-history.ts'
import { StateBudget } from './core/state-budget.ts'
import {
  groupGrowthOf,
  type GrowthLookups,
  addedBytes,
  type GrowthEstimates,
} from './core/group/group-growth.ts'
import {
  type GroupFeature,
  type DeleteGroups,
  type GroupAccess,
  type GroupApi,
  type GroupHandler,
  type GroupHandlers,
} from './group-feature.ts'
import { present } from '../../base/assert.ts'
import { rulesLookup } from './core/group/consumer/consumer-rules.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'

/** How long ListGroups waits for shards that are still loading. */
export const loadMsMax = 1000
/** The most shards that are queried concurrently. Each read waits for a round trip to the followers. */
const shardConcurrencyMax = 64

/** After this time the request gets the retriable error that it would have got without waiting. */
const waitMsMax = 5000
/** A new image and the loss of a leadership send no notification. */
const pollMs = 20

export interface GroupCoordinatorOptions extends Omit<ShardWaitsDeps, 'coordinator'> {
  readonly features: (coordinator: GroupAccess) => readonly GroupFeature[]
  /** Runs a state machine on each partition of its topic. */
  readonly coordinate: (
    plan: StateMachineSpec<GroupStateMachine, GroupRecord>,
  ) => ShardWaitsDeps['coordinator']
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly time: GroupServiceDeps['time']
  readonly wheel: TimerWheel
  readonly settings: Settings
  readonly authorizer: Authorizer | undefined
  /** Adds a partition to a producer's transaction. */
  readonly addToTransaction: AddPartitionsToTransaction
  readonly configOf: GroupServiceDeps['configOf']
}

interface WithGroups<G> {
  readonly groups: readonly G[]
}

export class GroupCoordinator {
  readonly budget: StateBudget
  readonly #options: GroupCoordinatorOptions & ShardWaitsDeps
  readonly #shards: OpenShards
  readonly #waits: ShardWaits
  readonly #history: GroupHistory
  readonly #features: readonly GroupFeature[]
  readonly #handlers: GroupHandlers
  readonly #estimates: GrowthEstimates
  #topics: { readonly image: MetadataImage; readonly topics: SubscriptionResolver } | undefined

  readonly #builtInHandlers: GroupHandlers = {
    'consumer-group-heartbeat': (request, context) =>
      this.#withService(request, async (service) =>
        service.consumerGroupHeartbeat(request, context),
      ),
    'join-group': (request, context) =>
      this.#withService(request, async (service) => service.join(request, context)),
    'sync-group': (request, context) =>
      this.#withService(request, async (service) => service.sync(request, context)),
    heartbeat: (request, context) =>
      this.#withService(request, async (service) => service.heartbeat(request, context)),
    'leave-group': (request, context) =>
      this.#withService(request, async (service) => service.leave(request, context)),
    'commit-offsets': async (request, context) => {
      const { groupId, member, transaction } = request
      if (transaction !== undefined) return this.#commitInTransaction(request, context)
      const outcome = await this.#withService(request, (service) =>
        service.commitOffsets(request, context, undefined),
      )
      if (!outcome.ok || member !== undefined) return outcome
      const event = `offsets were set by ${context.clientId}, which is not a member`
      this.#history.recordEvent(groupId, event)
      return outcome
    },
    'fetch-offsets': (request, context) => {
      const fetch = (): ReturnType<GroupHandler<'fetch-offsets'>> =>
        this.#decide(request, context, (view) => decideFetchOffsets(view, request))
      const held =
        request.awaitsCoordinator && this.#waits.hold(request.groupId, context.deadlineAtMs)
      return held?.then(fetch) ?? fetch()
    },
    'delete-offsets': (request, context) =>
      this.#withService(request, async (service) => service.deleteOffsets(request, context)),
    'describe-groups': async ({ groupIds }, context) =>
      this.#decideEach(groupIds, context, decideDescribeGroups, unknownGroup),
    'delete-groups': async ({ groupIds }, context) => this.#delete(groupIds, context),
    'list-groups': async (request, context) => this.#list(request, context),
  }

  readonly #lookups: GrowthLookups = {
    stateOf: (id) => this.#options.coordinator.peek(this.#partitionOf(id)),
    shardOf: (id) => {
      const found = this.#serviceForPartition(this.#partitionOf(id))
      return 'value' in found ? found.value : undefined
    },
    familyBytesOf: (id) => this.#options.coordinator.sum((groups) => groups.familyBytes(id)),
    nameOf: (id) => this.#options.image().topics.get(id)?.name,
  }

  readonly #committing = new CommitsInFlight()

  constructor(options: GroupCoordinatorOptions) {
    const topics = (): SubscriptionResolver => this.#currentTopics()
    const history = new GroupHistory({
      clock: options.ports.clock,
      topics,
      rulesOf: (group) => rulesOf(group),
    })
    this.#history = history
    this.#features = options.features({
      topics,
      history,
      configOf: options.configOf,
      withShard: (groupId, serve) => this.#withService({ groupId }, serve),
      decide: (groupId, context, decide) => this.#decide({ groupId }, context, decide),
      decideOnAll: async (decide, deadlineAtMs) => this.#decideOnAll(decide, deadlineAtMs),
    })
    this.#handlers = this.#features.reduce(
      (all, one) => ({ ...all, ...one.handlers }),
      this.#builtInHandlers,
    )
    this.#estimates = this.#features.reduce(
      (all, one) => ({ ...all, ...one.addedBytes }),
      addedBytes,
    )
    const groupTypes = this.#features.flatMap((feature) => feature.groupType ?? [])
    const commitRules = this.#features.flatMap((feature) => feature.commitRule ?? [])
    const rulesOf = rulesLookup(groupTypes)
    const coordinator = options.coordinate({
      topic: offsetsTopic,
      createStateMachine: () => new GroupStateMachine(groupTypes),
      codec: groupRecordCodec(groupTypes),
    })
    this.#options = { ...options, coordinator }
    this.#waits = new ShardWaits(this.#options)
    const settings = groupSettingsOf(options.settings)
    this.#shards = new OpenShards({
      ...options,
      settings,
      topics,
      history,
      groupTypes,
      rulesOf,
      commitRules,
    })
    const used = (): number => coordinator.sum((one) => one.bytes()) + this.#shards.bytes()
    this.budget = new StateBudget('groups', options.settings['coordinator.state.max.bytes'], used)
  }

  /** Returns what a feature brought, so that its broker service can call it. */
  find<F extends GroupFeature>(type: new (...args: never[]) => F): F {
    const found = this.#features.find((feature): feature is F => feature instanceof type)
    return present(found, 'a feature of the group coordinator')
  }

  /** Handles a request, provided that this broker is the group's coordinator. */
  handle<A extends GroupApi>(
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ): PromiseLike<Outcome<Apis[A]['response']>> {
    const growth = groupGrowthOf(api, request, this.#estimates, this.#lookups)
    const rejection = growth && this.budget.admit(context, growth)
    if (rejection !== undefined) return Promise.resolve(rejection)
    const handler: GroupHandler<A> | undefined = this.#handlers[api]
    return present(handler, 'the handler of a group operation')(request, context)
  }

  /** Returns up to `countMax` committed offsets of this coordinator's groups. Those of abandoned groups come last. */
  async positions(countMax: number, timeoutMs: number): Promise<readonly CommittedPosition[]> {
    const read = async (count: number, isSelected?: typeof isAbandoned) =>
      [...(await this.positionsByShard(count, timeoutMs, isSelected)).values()].flat()
    const all = await read(countMax)
    if (all.length < countMax) return all
    const used = await read(countMax, (view, groupId) => !isAbandoned(view, groupId))
    const usedGroups = new Set(used.map(({ group }) => group))
    return [...used, ...all.filter(({ group }) => !usedGroups.has(group))].slice(0, countMax)
  }

  /** Like `positions`, for the groups whose consumers have all stopped. */
  async stoppedPositions(
    countMax: number,
    timeoutMs: number,
  ): Promise<readonly CommittedPosition[]> {
    return [...(await this.positionsByShard(countMax, timeoutMs, isStopped)).values()].flat()
  }

  /** Returns, for each shard that responds, a value that changes with this part of its state and with its epoch. */
  async revisions(state: RevisedState, timeoutMs: number): Promise<Map<PartitionIndex, string>> {
    const { coordinator, ports } = this.#options
    const revisions = new Map<PartitionIndex, string>()
    const options = { deadlineAtMs: ports.clock.nowMs() + timeoutMs, allowsStale: true }
    for (const shard of coordinator.loadedShards()) {
      const read = await shard.execute((groups) => decided([], groups.revisionOf(state)), options)
      if (read.ok) revisions.set(shard.partition, `${shard.epoch}/${read.value}`)
    }
    return revisions
  }

  /** Like `positions`, but grouped by `__consumer_offsets` partition. A shard that does not respond is omitted. */
  async positionsByShard(
    countMax: number,
    timeoutMs: number,
    isSelected?: typeof isAbandoned,
  ): Promise<ReadonlyMap<PartitionIndex, readonly CommittedPosition[]>> {
    const found = new Map<PartitionIndex, readonly CommittedPosition[]>()
    let foundCount = 0
    for (const shard of this.#options.coordinator.loadedShards()) {
      const deadlineAtMs = this.#options.ports.clock.nowMs() + timeoutMs
      const service = await this.#shards.serviceOf(shard)
      if (!service.ok) continue
      const remainingCount = countMax - foundCount
      const positions = await service.value.executeUnconfirmed(
        (view) => decided([], committedPositions(view, remainingCount, isSelected)),
        deadlineAtMs,
      )
      if (!positions.ok) continue
      found.set(shard.partition, positions.value)
      foundCount += positions.value.length
      if (foundCount >= countMax) break
    }
    return found
  }

  /** Returns all committed offsets of one shard, without confirming the leadership. */
  async shardPositions(
    partition: PartitionIndex,
    deadlineAtMs: number,
  ): Promise<Outcome<readonly CommittedPosition[]>> {
    const service = await this.#serviceForPartition(partition)
    if (!service.ok) return service
    return service.value.executeUnconfirmed(
      (view) => decided([], committedPositions(view, Infinity)),
      deadlineAtMs,
    )
  }

  /** Returns the events of a group since this broker became its coordinator. */
  async explain(
    groupId: string,
    context: RequestContext,
    onBehalfOf: Requester | undefined,
  ): Promise<Outcome<ExplainResponse>> {
    const described = await this.handle('describe-groups', { groupIds: [groupId] }, context)
    const { authorizer } = this.#options
    const { principal, peer } = authorizer?.clientOf(context, onBehalfOf) ?? context
    const access = authorizer?.accessOf(principal, peer)
    const events = this.#history.of(
      groupId,
      (topic) => access === undefined || mayDescribe(access, 'topic', topic),
    )
    if (!described.ok) return described
    const error = described.value.groups[0]?.error
    if (error !== undefined && events.length === 0) return reject(error.code, error.message)
    return { ok: true, value: { events } }
  }

  /**
   * Applies a transaction marker to a shard, which commits or discards the transaction's pending offsets. `hasNext` is
   * true if the producer's next transaction has added offsets or is about to.
   */
  async endTransaction(
    partition: PartitionIndex,
    end: TransactionEnd & CoordinatorMarker,
    deadlineAtMs: number,
  ): Promise<Outcome<{ readonly hasNext: boolean }>> {
    const service = await this.#serviceForPartition(partition)
    if (!service.ok) return service
    const isCommitting = this.#committing.onMarker(end)
    const ended = await service.value.endTransaction(end, deadlineAtMs)
    return ended.ok && isCommitting ? { ok: true, value: { hasNext: true } } : ended
  }

  async #commitInTransaction(
    request: CommitOffsetsRequest,
    context: RequestContext,
  ): Promise<Outcome<CommitOffsetsResponse>> {
    this.#committing.add(request)
    try {
      if (request.transaction?.addsGroup)
        await this.#waits.hold(request.groupId, context.deadlineAtMs)
      // A request to the wrong broker must not open a transaction.
      const known = await this.#serviceForPartition(this.#partitionOf(request.groupId))
      if (!known.ok && request.groupId !== '') return known
      const added = await this.#addToTransaction(request, context)
      if (!added.ok) return added
      return await this.#withService(request, (service) => {
        const rejection = this.#committing.rejectOvertaken(request)
        if (rejection !== undefined) return Promise.resolve(rejection)
        return service.commitOffsets(request, context, added.value.coordinatorEpoch)
      })
    } finally {
      this.#committing.delete(request)
    }
  }

  /**
   * Adds the group's partition to the transaction, or verifies that the producer has done so, before any offset is
   * stored. This ensures that the partition receives the transaction's marker.
   */
  async #addToTransaction(
    { groupId, transaction }: CommitOffsetsRequest,
    { deadlineAtMs }: RequestContext,
  ): Promise<Outcome<AddPartitionsToTransactionResponse>> {
    const partition = this.#partitionOf(groupId)
    if (transaction === undefined || partition === undefined) return { ok: true, value: {} }
    const { addsGroup, ...producer } = transaction
    const topics = [{ topic: offsetsTopic, partitions: [partition] }]
    const request = { ...producer, topics, ...(addsGroup && { verifyOnly: addsGroup }) }
    return this.#options.addToTransaction(request, deadlineAtMs)
  }

  /** Opens a service for each shard as soon as it is loaded, and expires offsets periodically. */
  async run(signal: AbortSignal): Promise<void> {
    const { coordinator, background } = this.#options
    background.spawn('expire-offsets', async () => this.#expireOffsets(signal))
    while (!signal.aborted) {
      for (const shard of coordinator.loadedShards())
        background.spawn('open-shard', async () => {
          await this.#shards.serviceOf(shard)
        })
      await coordinator.changed.wait({ signal })
    }
  }

  async #expireOffsets(signal: AbortSignal): Promise<void> {
    const { settings, ports } = this.#options
    for (;;) {
      await sleep(longTermOf(ports.clock), settings['offsets.retention.check.interval.ms'], signal)
      if (signal.aborted) return
      for (const opening of this.#shards.all()) {
        const service = await opening
        if (service.ok) await service.value.expireOffsets(this.budget.isShort())
      }
    }
  }

  #currentTopics(): SubscriptionResolver {
    const image = this.#options.image()
    if (this.#topics?.image !== image)
      this.#topics = { image, topics: new SubscriptionResolver(image, this.#options.authorizer) }
    return this.#topics.topics
  }

  #partitionOf(groupId: string): PartitionIndex | undefined {
    const topic = this.#currentTopics().byName(offsetsTopic)
    return topic && coordinatorPartition(groupId, topic.partitions.length)
  }

  #serviceForPartition(partition: PartitionIndex | undefined): ServiceLookup {
    if (partition === undefined) {
      return reject(
        'NOT_COORDINATOR',
        `This broker does not know ${offsetsTopic} yet: try again shortly.`,
      )
    }
    const shard = this.#options.coordinator.shardFor(partition)
    return shard.ok ? this.#shards.serviceOf(shard.value) : shard
  }

  /** Calls `serve` in this turn, unless the group's shard is being opened. */
  #withService<T>(
    { groupId }: { readonly groupId: string },
    serve: (service: GroupShardService) => PromiseLike<Outcome<T>>,
  ): PromiseLike<Outcome<T>> {
    const onFound = (service: Outcome<GroupShardService>): PromiseLike<Outcome<T>> =>
      service.ok ? serve(service.value) : Promise.resolve(service)
    const found =
      groupId === ''
        ? reject('INVALID_GROUP_ID', 'The group ID must not be empty.')
        : this.#serviceForPartition(this.#partitionOf(groupId))
    return found instanceof Promise ? found.then(onFound) : onFound(found)
  }

  #decide<T>(
    request: { readonly groupId: string },
    { deadlineAtMs, principal }: RequestContext,
    decide: (view: GroupsView) => GroupDecision<T>,
  ): PromiseLike<Outcome<T>> {
    return this.#withService(request, (service) => service.execute(decide, deadlineAtMs, principal))
  }

  async #decideOnAll<T>(
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
  ): Promise<ReadonlyMap<PartitionIndex, T>> {
    const { coordinator } = this.#options
    await coordinator.loaded(loadMsMax)
    const results = new Map<PartitionIndex, T>()
    await mapBounded(shardConcurrencyMax, [...coordinator.loadedShards()], async (shard) => {
      const service = await this.#shards.serviceOf(shard)
      const outcome = service.ok ? await service.value.execute(decide, deadlineAtMs) : service
      if (outcome.ok) results.set(shard.partition, outcome.value)
    })
    return results
  }

  /** Deletes groups inside the `deleteGroups` of each feature. */
  async #delete(groupIds: readonly string[], context: RequestContext): ReturnType<DeleteGroups> {
    let remove: DeleteGroups = async (ids) =>
      this.#decideEach(ids, context, decideDeleteGroups, (groupId) => ({ groupId }))
    for (const feature of this.#features) {
      const inner = remove
      remove = async (ids) => feature.deleteGroups?.(ids, context, inner) ?? inner(ids)
    }
    return remove(groupIds)
  }

  /**
   * Runs a decision on the shard of each group. If a shard fails, the result for each of its groups carries the error.
   */
  async #decideEach<G extends { readonly groupId: string; readonly error?: ItemError }>(
    groupIds: readonly string[],
    { deadlineAtMs, principal }: RequestContext,
    decide: (
      view: GroupsView,
      query: { readonly groupIds: readonly string[] },
    ) => GroupDecision<WithGroups<G>>,
    emptyResult: (groupId: string) => G,
  ): Promise<Outcome<WithGroups<G>>> {
    const found = new Map<string, G>()
    await mapBounded(
      shardConcurrencyMax,
      [...this.#byPartition(groupIds)],
      async ([partition, ids]) => {
        // Awaiting an open service would let a later request of the connection run first.
        const lookup = this.#serviceForPartition(partition)
        const service = lookup instanceof Promise ? await lookup : lookup
        const query = { groupIds: ids }
        if (service.ok) service.value.expireDueSessions(ids)
        const outcome = service.ok
          ? await service.value.execute((view) => decide(view, query), deadlineAtMs, principal)
          : service
        if (outcome.ok) for (const group of outcome.value.groups) found.set(group.groupId, group)
        else {
          const error = { code: outcome.code, message: outcome.message }
          for (const groupId of ids) found.set(groupId, { ...emptyResult(groupId), error })
        }
      },
    )
    const groups = groupIds.map((groupId) => found.get(groupId) ?? emptyResult(groupId))
    return { ok: true, value: { groups } }
  }

  #byPartition(groupIds: readonly string[]): Map<PartitionIndex | undefined, string[]> {
    const byPartition = new Map<PartitionIndex | undefined, string[]>()
    for (const groupId of groupIds) {
      const partition = this.#partitionOf(groupId)
      byPartition.getOrInsert(partition, []).push(groupId)
    }
    return byPartition
  }

  /** Lists the groups of all partitions that this broker leads. */
  async #list(
    request: Apis['list-groups']['request'],
    { deadlineAtMs, principal }: RequestContext,
  ): Promise<Outcome<Apis['list-groups']['response']>> {
    const rejection = await this.#options.coordinator.loaded(loadMsMax)
    if (rejection !== undefined) return rejection
    const groups: ListedGroup[] = []
    for (const shard of [...this.#options.coordinator.loadedShards()]) {
      const service = await this.#shards.serviceOf(shard)
      if (!service.ok) return service
      const listed = await service.value.executeUnconfirmed(
        (view) => decideListGroups(view, request),
        deadlineAtMs,
        principal,
      )
      if (!listed.ok) return listed
      groups.push(...listed.value.groups)
    }
    groups.sort((left, right) => (left.groupId < right.groupId ? -1 : 1))
    return { ok: true, value: { groups } }
  }
}

function unknownGroup(groupId: string): DescribedGroup {
  const listed = { groupId, type: 'classic', state: 'Dead', protocolType: '' } as const
  return { ...listed, epoch: 0, assignmentEpoch: 0, assignor: '', members: [] }
}

type GroupShard = CoordinatorShard<GroupStateMachine, GroupRecord>

/** A promise only while the service is being opened. */
type ServiceLookup = Outcome<GroupShardService> | Promise<Outcome<GroupShardService>>

/** The service of each loaded group shard. It is opened on first use, and forgotten when the shard is unloaded. */
class OpenShards {
  readonly #deps: GroupServiceDeps
  readonly #services = new Map<GroupShard, ServiceLookup>()

  constructor(deps: GroupServiceDeps) {
    this.#deps = deps
  }

  all(): Iterable<ServiceLookup> {
    return this.#services.values()
  }

  /** The estimated memory of the state that is not in the log. */
  bytes(): number {
    let bytes = 0
    for (const found of this.all()) if ('value' in found) bytes += found.value.bytes()
    return bytes
  }

  /** A failed open is retried by the next call. */
  serviceOf(shard: GroupShard): ServiceLookup {
    const found = this.#services.get(shard) ?? this.#open(shard)
    this.#services.set(shard, found)
    return found
  }

  async #open(shard: GroupShard): Promise<Outcome<GroupShardService>> {
    shard.signal.addEventListener('abort', () => this.#services.delete(shard), { once: true })
    const opened = await GroupShardService.open(shard, this.#deps)
    if (opened.ok && !shard.signal.aborted) this.#services.set(shard, opened)
    else this.#services.delete(shard)
    return opened
  }
}

interface ShardWaitsDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly background: Lifecycle
  readonly coordinator: CoordinatorRuntime<GroupStateMachine, GroupRecord>
  readonly image: () => MetadataImage
  /** Whether the image names this broker as a partition's leader, and its replica is not ready yet. */
  readonly isAboutToLead: (id: PartitionId) => boolean
}

/**
 * Holds a request while this broker is about to coordinate its group. FindCoordinator names a broker as soon as any
 * image does. That can be before the broker itself knows `__consumer_offsets`, or has loaded the group's partition.
 * KafkaJS does not retry the coordinator errors of TxnOffsetCommit, or those of its admin client's OffsetFetch.
 *
 * Invariant: the held requests of a group resume in arrival order, because they share one promise.
 */
class ShardWaits {
  readonly #deps: ShardWaitsDeps
  /** By group ID. Their number is limited by the memory of their requests. */
  readonly #waits = new Map<string, Promise<void>>()

  constructor(deps: ShardWaitsDeps) {
    this.#deps = deps
  }

  /** Returns undefined if the request need not wait. */
  hold(groupId: string, deadlineAtMs: number): Promise<void> | undefined {
    if (!this.#waits.has(groupId) && this.#isPending(groupId)) {
      const wait = this.#wait(groupId, deadlineAtMs).finally(() => this.#waits.delete(groupId))
      this.#waits.set(groupId, wait)
    }
    return this.#waits.get(groupId)
  }

  async #wait(groupId: string, deadlineAtMs: number): Promise<void> {
    const { ports, background, coordinator } = this.#deps
    const { clock } = ports
    const { signal } = background
    // Half of the time is left for the handler, so that the caller gets a response instead of a timeout.
    const untilMs = clock.nowMs() + Math.min(waitMsMax, (deadlineAtMs - clock.nowMs()) / 2)
    while (this.#isPending(groupId) && !signal.aborted && clock.nowMs() < untilMs)
      await coordinator.changed.wait({ signal, timeout: { clock, ms: pollMs } })
  }

  #isPending(groupId: string): boolean {
    const { coordinator, image, isAboutToLead } = this.#deps
    const { topicIds, topics } = image()
    const topicId = topicIds.get(offsetsTopic)
    const topic = topicId === undefined ? undefined : topics.get(topicId)
    if (topic === undefined) return true
    const partition = coordinatorPartition(groupId, topic.partitions.length)
    const shard = coordinator.shardFor(partition)
    if (shard.ok) return false
    const isLoading = shard.code === 'COORDINATOR_LOAD_IN_PROGRESS'
    return isLoading || isAboutToLead({ topicId: topic.id, partition })
  }
}

/**
 * The transactional offset commits that wait for their shard or for the transaction coordinator. A producer that adds
 * its group explicitly keeps its epoch from one transaction to the next. If a marker overtakes such a commit, only this
 * class can tell that it belongs to the transaction that has ended, like Kafka's verification guard (KIP-890).
 */
export class CommitsInFlight {
  /** Whether a marker has overtaken each request. */
  readonly #isOvertaken = new Map<CommitOffsetsRequest, boolean>()

  add(request: CommitOffsetsRequest): void {
    this.#isOvertaken.set(request, false)
  }

  delete(request: CommitOffsetsRequest): void {
    this.#isOvertaken.delete(request)
  }

  /** Must be called in the turn in which the marker is submitted to the shard. Returns true if its producer has a commit in flight. */
  onMarker(end: TransactionEnd): boolean {
    let isCommitting = false
    for (const request of this.#isOvertaken.keys()) {
      const { transaction } = request
      if (transaction?.producerId !== end.producerId) continue
      isCommitting = true
      if (transaction.addsGroup && transaction.producerEpoch <= endedEpochOf(end))
        this.#isOvertaken.set(request, true)
    }
    return isCommitting
  }

  /** The error is retriable, because the marker may have been a duplicate for an earlier transaction. */
  rejectOvertaken(request: CommitOffsetsRequest): Rejection | undefined {
    if (this.#isOvertaken.get(request) !== true) return undefined
    const message = 'A transaction of this producer ended while its offsets were being committed.'
    return reject('COORDINATOR_NOT_AVAILABLE', message)
  }
}
