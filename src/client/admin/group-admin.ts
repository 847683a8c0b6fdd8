/** Implements `admin.groups`: lists, describes and deletes groups, and resets their offsets. */
import { offset, type Offset, partitionIndex, type TopicId } from '../../base/id.ts'
import { type Apis, type HandledBy } from '../../protocol/core/api/apis.ts'
import {
  type DescribedGroup,
  type DescribedMember,
  type GroupState,
  type GroupType,
  type ListedGroup,
} from '../../protocol/core/api/consumer-groups.ts'
import { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type TaskSets } from '../../protocol/core/api/streams-tasks.ts'
import { requestAllBrokers, type ListOptions } from '../cluster/request-all-brokers.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type TopicPartition } from '../consumer/consumer.ts'
import { SluiceError } from '../errors.ts'
import { throwItemError } from '../cluster/lost-response.ts'
import { checkSelector, checkIsObject, rejectUnknown } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { type NamedTopic, nameOf } from '../topic-handle.ts'
import { retryUnknownTopic } from '../cluster/topic-lookup.ts'
import { type Deadline, deadlineOf } from '../cluster/deadline.ts'
import { type ScheduledBacklog, type ShareGroups, type ShareOffset } from '../client-hooks.ts'
import { type Topic, topicNamed, topicsById } from '../group/topics-by-id.ts'
import { byTopic } from '../group/consumer-protocol.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { consumerLag, lagsOnAllPartitions } from '../../log/coordinators/core/lag.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'

/** A group's progress in one partition. */
export interface GroupProgress extends TopicPartition {
  /** The committed offset. Absent if the group has not committed one. */
  readonly committed?: Offset
  /** The end offset visible to consumers. */
  readonly end: Offset
  /** The end offset minus the committed offset, or minus the log start offset if that is higher or there is no commit. */
  readonly lag: number
  /** ID of the member to which the partition is assigned. */
  readonly memberId?: string
  /** Set for share groups, where `committed` is the first unprocessed record and `lag` counts all unprocessed records. */
  readonly shared?: SharedProgress
}

/** A share group's delivery state in one partition. */
export interface SharedProgress {
  /** Records currently acquired by workers. */
  readonly inFlight: number
  /** Failed records awaiting another attempt. Like in-flight records, they count toward `lag`. */
  readonly retrying: number
  /** Records dead-lettered or discarded since the group was created or reset. */
  readonly dead: number
}

/** A group member and its assignment. */
export interface GroupMember extends Pick<
  DescribedMember,
  'memberId' | 'instanceId' | 'clientId' | 'host'
> {
  /** The partitions assigned to the member. */
  readonly assignment: readonly TopicPartition[]
  /** Set for groups of stream-processing applications. */
  readonly tasks?: readonly GroupTask[]
}

/** A task of a stream-processing application. */
export interface GroupTask {
  /** Subtopology and partition: `0_3`. */
  readonly task: string
  /** `standby`: maintains a replica of the state stores. `warmup`: restores them in order to take over the task. */
  readonly role: 'active' | 'standby' | 'warmup'
}

/** The description of a group. */
export interface GroupDetail {
  /** The group ID. */
  readonly group: string
  /** The protocol type of the group. */
  readonly type: GroupType
  /** The current state of the group. */
  readonly state: GroupState
  /** The assignment strategy. */
  readonly protocol: string
  /** The current members. */
  readonly members: readonly GroupMember[]
  /**
   * Progress in each partition that is assigned or has a committed offset, sorted by topic and partition. A group whose
   * consumers have stopped also has the other partitions of its topics.
   */
  readonly partitions: readonly GroupProgress[]
  /**
   * For a share group: delayed jobs and jobs in a backoff of over a minute, by topic. They count toward no partition's
   * lag until they are due. Absent for other groups, and if scheduled records cannot be counted.
   */
  readonly scheduled?: readonly ScheduledBacklog[]
}

/** The target of an offset reset. `shift` is relative to the committed offset and may be negative. */
export type GroupOffsetTarget =
  | 'earliest'
  | 'latest'
  | 'beginning'
  | 'end'
  | { readonly offset: number }
  | { readonly timestampMs: number }
  | { readonly shift: number }

/** Options of `resetOffsets`. */
export interface ResetOffsetsOptions extends CallOptions {
  /** The topic to reset. Default: every topic for which the group has committed offsets. */
  readonly topic?: NamedTopic
  /** The partitions to reset. Requires `topic`. Default: all. */
  readonly partitions?: readonly number[]
  /** Returns the planned changes without applying them. Default false. */
  readonly dryRun?: boolean
}

/** The offset change in one partition. */
export interface ResetOffset extends TopicPartition {
  /** The committed offset before the reset. Absent if there was none. */
  readonly from?: Offset
  /** The committed offset after the reset. */
  readonly to: Offset
  /** The metadata that is committed with it. It is set only by a shift of 0, which keeps the metadata. */
  readonly metadata?: string
}

type Committed = TopicPartition & {
  readonly committed: Offset
  readonly metadata?: string
} & Partial<Pick<GroupProgress, 'lag' | 'shared'>>

interface TypedGroup {
  readonly group: string
  /** Set for a share group. */
  readonly share: ShareGroups | undefined
}

export interface GroupAdminDeps {
  readonly cluster: ClusterView
  readonly timeoutMs: number
  /** Looks up offsets in some partitions of a topic (`admin.listOffsets`). */
  readonly listOffsets: (
    topic: string,
    question: OffsetSpec,
    options: CallOptions & { readonly partitions?: readonly number[] },
  ) => Promise<readonly { readonly partition: number; readonly offset?: Offset | undefined }[]>
}

/** Manages groups. Available as `client.admin.groups`. Every call accepts `signal` and `timeoutMs`. */
export class GroupAdmin {
  readonly #deps: GroupAdminDeps

  constructor(deps: GroupAdminDeps) {
    this.#deps = deps
  }

  /** Lists all groups, sorted by name. With `onUnresponsiveBroker`, tolerates brokers that do not respond. */
  async list(options: ListOptions = {}): Promise<readonly ListedGroup[]> {
    const call = { deadline: this.#deadline(options), options }
    const request = { knowsShareGroups: true } as const
    const lists = await requestAllBrokers(this.#deps.cluster, 'list-groups', request, call)
    const groups = new Map(
      lists.flatMap((one) => one.groups.map((group) => [group.groupId, group])),
    )
    return [...groups.values()].sort((left, right) => (left.groupId < right.groupId ? -1 : 1))
  }

  /** Describes a group's members, committed offsets and lag. `GROUP_ID_NOT_FOUND`. */
  async describe(group: string, options: CallOptions = {}): Promise<GroupDetail> {
    const deadline = this.#deadline(options)
    const described = await this.#describe(group, deadline)
    const topics = await topicsById(this.#deps.cluster, deadline)
    const members = described.members.map((member) => ({
      memberId: member.memberId,
      ...(member.instanceId !== undefined && { instanceId: member.instanceId }),
      clientId: member.clientId,
      host: member.host,
      assignment: member.assignment.flatMap(({ topicId, partitions }) => {
        const topic = topics.get(topicId)?.name
        return topic === undefined ? [] : partitions.map((partition) => ({ topic, partition }))
      }),
      ...(member.streams !== undefined && { tasks: tasksOf(member.streams.tasks) }),
    }))
    const owners = new Map(
      members.flatMap(({ memberId, assignment }) =>
        assignment.map((entry) => [keyOf(entry), { ...entry, memberId }] as const),
      ),
    )
    const share = this.#sharesFor(described.type)
    const committed = await this.#committed({ group, share }, topics, deadline)
    const wholeTopics = lagsOnAllPartitions(described)
      ? byTopic([...committed.values()]).keys()
      : []
    const unowned = [...wholeTopics]
      .flatMap((topic) => selectPartitions([...topics.values()], [], { topic }))
      .map((entry) => [keyOf(entry), entry] as const)
    const topicPartitions = new Map<string, TopicPartition>([...owners, ...unowned, ...committed])
    const partitions = await this.#progress([...topicPartitions.values()], options, (entry) => {
      const memberId = share ? undefined : owners.get(keyOf(entry))?.memberId
      const { metadata: _, ...progress } = committed.get(keyOf(entry)) ?? {}
      return { ...progress, ...(memberId !== undefined && { memberId }) }
    })
    const { type, state, assignor: protocol } = described
    const scheduled = await share?.backlogOf(
      partitions.map(({ topic }) => topic),
      options,
    )
    return { group, type, state, protocol, members, partitions, ...(scheduled && { scheduled }) }
  }

  /** Resets the committed offsets of an inactive group and returns the changes. `NON_EMPTY_GROUP` if it has members. */
  async resetOffsets(
    group: string,
    to: GroupOffsetTarget,
    options: ResetOffsetsOptions = {},
  ): Promise<readonly ResetOffset[]> {
    checkReset(to, options)
    const deadline = this.#deadline(options)
    const names = options.topic === undefined ? undefined : [nameOf(options.topic)]
    const topics = await topicsById(this.#deps.cluster, deadline, names)
    const share = await this.#shareOf(group, deadline)
    const committed = await this.#committed({ group, share }, topics, deadline)
    const topicPartitions = selectPartitions([...topics.values()], [...committed.values()], options)
    const resets: ResetOffset[] = []
    for (const [topic, partitions] of byTopic(topicPartitions)) {
      const from = new Map(
        partitions.map((partition) => [
          partition,
          committed.get(keyOf({ topic, partition }))?.committed,
        ]),
      )
      const targets = await this.#targets(topic, from, to, options)
      for (const [partition, target] of targets) {
        const previous = from.get(partition)
        const { metadata = '' } = committed.get(keyOf({ topic, partition })) ?? {}
        const kept = keepsMetadata(to) && metadata !== '' && { metadata }
        const reset = { topic, partition, to: target, ...kept }
        resets.push({ ...reset, ...(previous !== undefined && { from: previous }) })
      }
    }
    if (options.dryRun !== true && resets.length > 0)
      await this.#commit({ group, share }, topics, resets, deadline)
    return resets
  }

  /**
   * Commits exactly the offsets that a dry run of `resetOffsets` returned. Repeating a reset to `'latest'` instead
   * would also skip the records that have arrived since. Rejects with `NON_EMPTY_GROUP` while the group has members.
   */
  async applyReset(
    group: string,
    resets: readonly ResetOffset[],
    options: CallOptions = {},
  ): Promise<void> {
    checkSelector('groups.applyReset', options)
    const deadline = this.#deadline(options)
    const topics = await topicsById(this.#deps.cluster, deadline, [...byTopic(resets).keys()])
    for (const [topic, partitions] of byTopic(resets))
      selectPartitions([...topics.values()], [], { topic, partitions }) // throws for an unknown topic or partition
    const invalid = resets.find(({ to }) => !Number.isSafeInteger(to) || to < 0)
    if (invalid !== undefined)
      throw new SluiceError('INVALID_ARGUMENT', `not an offset: ${invalid.to}`)
    if (resets.length === 0) return
    await this.#commit(
      { group, share: await this.#shareOf(group, deadline) },
      topics,
      resets,
      deadline,
    )
  }

  /** Deletes an inactive group and its offsets, but no retry or Streams topic. `NON_EMPTY_GROUP`, `GROUP_ID_NOT_FOUND`. */
  async delete(group: string, options: CallOptions = {}): Promise<void> {
    checkSelector('groups.delete', options)
    const coordinator = new CoordinatorClient(this.#deps.cluster, { type: 'group', key: group })
    const outcome = await coordinator.request(
      'delete-groups',
      { groupIds: [group] },
      this.#deadline(options),
    )
    const error = outcome.ok ? outcome.value.groups[0]?.error : outcome
    // After a lost response, `GROUP_ID_NOT_FOUND` means that the earlier attempt deleted the group.
    if (error?.code !== 'GROUP_ID_NOT_FOUND' || !coordinator.mayHaveHappened())
      throwItemError(error)
    await this.#deps.cluster.hooks.shareGroups?.onDeleted(group, this.#deadline(options))
  }

  /** Deletes a group's offsets for a topic. `GROUP_SUBSCRIBED_TO_TOPIC` while a member subscribes to it. */
  async deleteOffsets(group: string, given: NamedTopic, options: CallOptions = {}): Promise<void> {
    checkSelector('groups.deleteOffsets', options)
    const topic = nameOf(given)
    const deadline = this.#deadline(options)
    const topics = await topicsById(this.#deps.cluster, deadline, [topic])
    const found = topicNamed(topics.values(), topic)
    const partitions = Array.from({ length: found.partitionCount }, (_, index) => ({
      topicId: found.id,
      partition: partitionIndex(index),
    }))
    const request = { groupId: group, partitions }
    const coordinator = new CoordinatorClient(this.#deps.cluster, { type: 'group', key: group })
    const share = await this.#shareOf(group, deadline)
    await retryUnknownTopic(this.#deps.cluster.ports.clock, deadline, async () => {
      const outcome = share
        ? await share.alterOffsets(request, deadline)
        : await coordinator.request('delete-offsets', request, deadline)
      if (!outcome.ok) throw new SluiceError(outcome.code, outcome.message)
      for (const { error } of outcome.value.partitions) throwItemError(error)
    })
  }

  #deadline(options: CallOptions): Deadline {
    return deadlineOf(this.#deps.cluster.ports.clock, options, this.#deps.timeoutMs)
  }

  /** Resolves with undefined if there is no such group. A cluster that has had no group gets no `__consumer_offsets`. */
  async #read<A extends HandledBy<'group-coordinator'>>(
    group: string,
    api: A,
    request: Apis[A]['request'],
    deadline: Deadline,
  ): Promise<Apis[A]['response'] | undefined> {
    const target = { type: 'group', key: group, createsNothing: true } as const
    return foundIn(
      await new CoordinatorClient(this.#deps.cluster, target).request(api, request, deadline),
    )
  }

  async #describe(group: string, deadline: Deadline): Promise<DescribedGroup> {
    const response = await this.#read(group, 'describe-groups', { groupIds: [group] }, deadline)
    const described = response?.groups[0]
    throwItemError(described?.error)
    if (described !== undefined) return described
    throw new SluiceError('GROUP_ID_NOT_FOUND', `There is no group ${group}.`)
  }

  async #shareOf(group: string, deadline: Deadline): Promise<TypedGroup['share']> {
    const response = await this.#read(group, 'describe-groups', { groupIds: [group] }, deadline)
    return this.#sharesFor(response?.groups[0]?.type)
  }

  #sharesFor(type: GroupType | undefined): TypedGroup['share'] {
    return type === 'share' ? this.#deps.cluster.hooks.shareGroups : undefined
  }

  /** The committed offsets of the group, by `keyOf`. */
  async #committed(
    { group, share }: TypedGroup,
    topics: ReadonlyMap<TopicId, Topic>,
    deadline: Deadline,
  ): Promise<ReadonlyMap<string, Committed>> {
    if (share !== undefined) {
      const response = foundIn(await share.offsets(group, deadline))
      const topicPartitions = (response?.partitions ?? []).flatMap((one) =>
        shareProgressOf(one, topics),
      )
      return new Map(topicPartitions.map((entry) => [keyOf(entry), entry]))
    }
    const request = { groupId: group, partitions: 'all', isStableRequired: false } as const
    const { partitions = [] } = (await this.#read(group, 'fetch-offsets', request, deadline)) ?? {}
    return new Map(
      partitions.flatMap(({ topicId, partition, committed }) => {
        const topic = topics.get(topicId)?.name
        if (topic === undefined || committed === undefined) return []
        const entry = {
          topic,
          partition,
          committed: committed.offset,
          metadata: committed.metadata,
        }
        return [[keyOf(entry), entry] as const]
      }),
    )
  }

  async #progress(
    topicPartitions: readonly TopicPartition[],
    options: CallOptions,
    stateOf: (entry: TopicPartition) => Partial<GroupProgress>,
  ): Promise<readonly GroupProgress[]> {
    const rows: GroupProgress[] = []
    for (const [topic, partitions] of byTopic(topicPartitions)) {
      const starts = await this.#offsets(topic, partitions, { type: 'earliest' }, options)
      const ends = await this.#offsets(topic, partitions, { type: 'latest' }, options)
      for (const partition of partitions) {
        const state = stateOf({ topic, partition })
        const end = ends.get(partition) ?? offset(0)
        const logStart = starts.get(partition) ?? 0
        const lag =
          state.lag ?? consumerLag({ committed: state.committed, logStart, highWatermark: end })
        rows.push({ topic, partition, ...state, end, lag })
      }
    }
    return rows
  }

  async #offsets(
    topic: string,
    partitions: readonly number[],
    question: OffsetSpec,
    { signal, timeoutMs }: CallOptions,
  ): Promise<ReadonlyMap<number, Offset | undefined>> {
    const wait = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
    const found = await this.#deps.listOffsets(topic, question, { ...wait, partitions })
    return new Map(found.map(({ partition, offset: at }) => [partition, at]))
  }

  /** Resolves `to` to an offset in each partition, clamped to the partition's log. */
  async #targets(
    topic: string,
    from: ReadonlyMap<number, Offset | undefined>,
    to: GroupOffsetTarget,
    options: CallOptions,
  ): Promise<ReadonlyMap<number, Offset>> {
    const partitions = [...from.keys()]
    const starts = await this.#offsets(topic, partitions, { type: 'earliest' }, options)
    const ends = await this.#offsets(topic, partitions, { type: 'latest' }, options)
    const times =
      typeof to === 'object' && 'timestampMs' in to
        ? await this.#offsets(topic, partitions, { type: 'at-time', ...to }, options)
        : new Map<number, Offset | undefined>()
    return new Map(
      partitions.map((partition) => {
        const start = starts.get(partition) ?? 0
        const end = ends.get(partition) ?? start
        const target = targetOf(to, { start, end, from: from.get(partition) ?? start })
        const at = times.get(partition) ?? target
        return [partition, offset(Math.min(Math.max(at, start), end))]
      }),
    )
  }

  async #commit(
    { group, share }: TypedGroup,
    topics: ReadonlyMap<TopicId, Topic>,
    resets: readonly ResetOffset[],
    deadline: Deadline,
  ): Promise<void> {
    const ids = new Map([...topics.values()].map(({ id, name }) => [name, id]))
    const known = share ? undefined : await this.#committed({ group, share }, topics, deadline)
    const partitions = resets.flatMap(({ topic, partition, to, metadata: kept }) => {
      const topicId = ids.get(topic)
      const metadata = kept ?? lastingMetadataOf(known?.get(keyOf({ topic, partition }))?.metadata)
      const commit = { partition: partitionIndex(partition), offset: to, metadata }
      return topicId === undefined ? [] : [{ topicId, ...commit }]
    })
    const request = { groupId: group, partitions }
    const starts = partitions.map(({ topicId, partition, offset: startOffset }) => {
      return { topicId, partition, startOffset }
    })
    const coordinator = new CoordinatorClient(this.#deps.cluster, { type: 'group', key: group })
    // The coordinator may learn of a new topic later than the broker that returned its metadata.
    await retryUnknownTopic(this.#deps.cluster.ports.clock, deadline, async () => {
      const outcome = share
        ? await share.alterOffsets({ groupId: group, partitions: starts }, deadline)
        : await coordinator.request('commit-offsets', request, deadline)
      if (outcome.ok) {
        for (const { error } of outcome.value.partitions) throwItemError(error)
        return
      }
      // A non-member may commit only while the group is empty.
      const code = outcome.code === 'UNKNOWN_MEMBER_ID' ? 'NON_EMPTY_GROUP' : outcome.code
      throw new SluiceError(code, outcome.message)
    })
  }
}

/** Returns undefined if there is no such group. */
function foundIn<T>(outcome: Outcome<T>): T | undefined {
  if (outcome.ok) return outcome.value
  if (outcome.code === 'GROUP_ID_NOT_FOUND') return undefined
  throw new SluiceError(outcome.code, outcome.message)
}

function shareProgressOf(
  { topicId, partition, startOffset: committed, lag, ...counts }: ShareOffset,
  topics: ReadonlyMap<TopicId, Topic>,
): readonly Committed[] {
  const topic = topics.get(topicId)?.name
  if (topic === undefined) return []
  const { inFlightCount: inFlight, retryCount: retrying, deadCount: dead } = counts
  const shared = { inFlight, retrying, dead }
  return [{ topic, partition, committed, ...(lag !== undefined && { lag }), shared }]
}

function keyOf({ topic, partition }: TopicPartition): string {
  return `${partition}:${topic}`
}

/** The tasks of a member, each with its role. */
export function tasksOf(sets: TaskSets): readonly GroupTask[] {
  return (['active', 'standby', 'warmup'] as const).flatMap((role) =>
    sets[role].flatMap(({ subtopologyId, partitions }) =>
      partitions.map((partition) => ({ task: `${subtopologyId}_${partition}`, role })),
    ),
  )
}

const resetOptions = ['topic', 'partitions', 'dryRun', 'signal', 'timeoutMs']
const resetHints = { topics: 'did you mean topic?' }
const namedTargets = ['earliest', 'beginning', 'latest', 'end']
const targetFields = ['timestampMs', 'offset', 'shift']

/** Throws `INVALID_ARGUMENT` for arguments that a reset would misinterpret. */
function checkReset(
  to: unknown,
  options: { readonly topic?: unknown; readonly partitions?: unknown },
): void {
  checkIsObject(options, "{ topic: 'orders' }")
  rejectUnknown('resetOffsets', options, resetOptions, resetHints)
  if (options.partitions !== undefined && options.topic === undefined)
    rejectReset('the option partitions needs topic')
  if (!(typeof to === 'string' ? namedTargets.includes(to) : isObjectTarget(to)))
    rejectReset(
      "the reset target must be 'earliest', 'latest', { offset }, { timestampMs } or { shift }, with an integer. Only a shift may be negative",
    )
}

function rejectReset(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function isObjectTarget(to: unknown): boolean {
  if (typeof to !== 'object' || to === null) return false
  const name = targetFields.find((each) => each in to)
  if (name === undefined) return false
  if (Object.entries(to).some(([each, value]) => each !== name && value !== undefined)) return false
  const given: unknown = Reflect.get(to, name)
  // kafkajs passes offsets as strings. A string is not accepted for `shift`, where it would be concatenated instead of
  // added.
  const isDigits = name !== 'shift' && typeof given === 'string' && /^\d+$/.test(given)
  const count = isDigits ? Number(given) : given
  if (typeof count !== 'number' || (name !== 'shift' && count < 0)) return false
  return name === 'timestampMs' ? count >= 0 : Math.floor(count) === count
}

/** Without a topic, selects the partitions that have a committed offset. Throws for an unknown topic or partition. */
function selectPartitions(
  topics: readonly Topic[],
  committed: readonly TopicPartition[],
  {
    topic: given,
    partitions,
  }: { readonly topic?: NamedTopic; readonly partitions?: readonly number[] },
): readonly TopicPartition[] {
  if (given === undefined) return committed
  const topic = nameOf(given)
  const found = topicNamed(topics, topic)
  const all = Array.from({ length: found.partitionCount }, (_, index) => index)
  const invalid = partitions?.find((partition) => !all.includes(partition))
  if (invalid === undefined) return (partitions ?? all).map((partition) => ({ topic, partition }))
  const message = `topic ${topic} has partitions 0 to ${all.length - 1}, not ${invalid}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** The target offset, before it is clamped to the log. A timestamp that no record reaches resolves to the end. */
function targetOf(
  to: GroupOffsetTarget,
  offsets: { readonly start: number; readonly end: number; readonly from: number },
): number {
  if (to === 'earliest' || to === 'beginning') return offsets.start
  if (typeof to === 'string' || 'timestampMs' in to) return offsets.end
  return 'offset' in to ? to.offset : offsets.from + to.shift
}

/**
 * A shift by 0 only moves offsets into their logs. The group then continues as before, so it needs what it committed
 * with them, such as the watermarks and changelogs of a Streams application.
 */
function keepsMetadata(to: GroupOffsetTarget): boolean {
  return typeof to === 'object' && 'shift' in to && to.shift === 0
}

/** Every reset keeps the partition count that a consumer has committed, by which the group recognizes added partitions. */
function lastingMetadataOf(metadata = ''): string {
  return /^first [1-9]\d*$/.test(metadata) ? metadata : ''
}
