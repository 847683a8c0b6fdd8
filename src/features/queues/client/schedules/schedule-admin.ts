/**
 * Implements `admin.schedules`. The broker parses cron expressions and computes every time, so the SDK needs no cron
 * library.
 */
import { present } from '../../../../base/assert.ts'
import { partitionIndex, type NodeId } from '../../../../base/id.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { nameProblem } from '../../core/api/scheduled.ts'
import {
  timingIn,
  timingNames,
  timingProblem,
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
  type ScheduleDescription,
  unregisteredSchemaId,
  type ScheduleDefinition,
} from '../../core/api/schedules.ts'
import { partitionOfName } from '../../core/schedule/scheduled-partition.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { remainingMs, type Deadline } from '../../../../client/cluster/deadline.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { requestLeaders, retryUntilDone } from '../../../../client/cluster/request-leaders.ts'
import { awaitTopic } from '../../../../client/cluster/topic-lookup.ts'
import { SluiceError, sluiceErrorOf } from '../../../../client/errors.ts'
import { checkIsObject, checkNames, checkSelector } from '../../../../client/option-checks.ts'
import {
  type CallOptions,
  type HeadersInput,
  type NotInferred,
  type ProducerRecord,
} from '../../../../client/records.ts'
import { allowsNewGroup, requireShareGroup } from '../admin/require-share-group.ts'
import {
  handleOf,
  nameOf,
  type NamedTopic,
  type TopicHandle,
} from '../../../../client/topic-handle.ts'
import { type ScheduledClient } from './scheduled-admin.ts'
import { cronAmbiguity } from '../../core/schedule/repeating/cron-dialects.ts'
import { timeZoneAmbiguity } from '../../core/schedule/repeating/time-zones.ts'
import { type Serde } from '../../../../base/serde.ts'
import { subjectOf } from '../../../../protocol/core/record/schema-id.ts'
import { encodeRecord, withOrderedKey } from '../../../../client/producer/encode-record.ts'
import {
  bindingOf,
  boundSerde,
  noId,
  type SchemaBinding,
} from '../../../../client/schema-binding.ts'

/** When a schedule produces a record, and which. Exactly one of `cron` and `everyMs` is required. */
export interface ScheduleInput<K, V> {
  /** A cron expression with five fields, or six with seconds first, such as `30 9 * * MON-FRI`. */
  readonly cron?: string | undefined
  /** The IANA time zone of `cron`, such as `Europe/Berlin`, or an offset such as `+05:30`. Default `UTC`. */
  readonly timeZone?: string | undefined
  /**
   * The interval in ms, from 1000 to 366 days. The first occurrence is one interval after the call, or at `startAtMs`.
   *
   * Later occurrences do not drift, and keep their phase through a pause.
   */
  readonly everyMs?: number | undefined
  /**
   * After an outage, the first missed occurrence produces a record, and so does each one that is at most this many ms
   * late. The others are skipped. Default: 366 days.
   */
  readonly catchUpMs?: number | undefined
  /**
   * No occurrence is before this time, in ms since the Unix epoch. With `everyMs`, it is the first. Default: now.
   *
   * Occurrences before the call are not made up.
   */
  readonly startAtMs?: number | undefined
  /** No occurrence is after this time, in ms since the Unix epoch. Default: none. */
  readonly endAtMs?: number | undefined
  /**
   * The schedule ends once this many occurrences have produced a record. Default: no limit.
   *
   * They count from when the schedule first had a maximum. Skipped occurrences and manual runs do not count.
   */
  readonly countMax?: number | undefined
  /** The share group of a queue. An occurrence is skipped while the schedule's previous job is unfinished in it. Default: none. */
  readonly skipIfUnfinishedIn?: string | undefined
  /**
   * The key of each record. Default: none.
   *
   * It selects the partition. Without a key, the schedule's name does.
   */
  readonly key?: K | undefined
  /** The value of each record. */
  readonly value: V
  /** The headers of each record. `sluice-schedule` and `sluice-schedule-time` are added. Default: none. */
  readonly headers?: HeadersInput
}

/** A schedule (a repeating job) and its state. */
export interface Schedule {
  /** Name of the topic that receives the records. */
  readonly topic: string
  /** Name of the schedule, unique within its topic. */
  readonly name: string
  /** The cron expression. Absent for an interval. */
  readonly cron?: string
  /** The time zone of the cron expression. Absent for an interval. */
  readonly timeZone?: string
  /** The interval, in ms. Absent for a cron expression. */
  readonly everyMs?: number
  /** How late a missed occurrence may be and still produce a record, in ms. */
  readonly catchUpMs: number
  /** No occurrence is before this time, in ms since the Unix epoch. With `everyMs`, it is the first. */
  readonly startAtMs?: number
  /** No occurrence is after this time, in ms since the Unix epoch. */
  readonly endAtMs?: number
  /** The schedule ends once this many occurrences have produced a record. */
  readonly countMax?: number
  /** The share group of a queue. An occurrence is skipped while the schedule's previous job is unfinished in it. */
  readonly skipIfUnfinishedIn?: string
  /** With `countMax`: the occurrences that count toward it. */
  readonly count?: number
  /** With `skipIfUnfinishedIn`: the occurrences that were skipped since the latest record. */
  readonly skippedCount?: number
  /** Whether the schedule has reached `endAtMs` or `countMax`. It stays until it is removed. */
  readonly isEnded: boolean
  /** Whether the schedule is paused. */
  readonly isPaused: boolean
  /** Time of the next occurrence, in ms since the Unix epoch. Absent while it is paused, and once it has ended. */
  readonly nextAtMs?: number
  /** Time of the latest occurrence or manual run that produced a record, in ms since the Unix epoch. Absent before the first. */
  readonly lastAtMs?: number
  /**
   * The owner: the principal that created the schedule. Its records are written with that principal's ACLs and quota.
   *
   * On each broker that leads a partition of `__scheduled`, occurrences have a separate budget from the owner's producers,
   * and quotas for a client ID do not apply. An occurrence over the quota waits for at most ten minutes, which counts as an
   * outage.
   */
  readonly principal: string
  /** Why the schedule is not delivering now, such as a deleted topic. It continues when that is fixed. */
  readonly problem?: string
  /** The serialized key, truncated to 1024 bytes. Only in the list of one topic. */
  readonly key?: Uint8Array
  /** The serialized value, truncated to 1024 bytes. Only in the list of one topic. */
  readonly value?: Uint8Array
  /** Size of the untruncated value, in bytes. */
  readonly valueBytes: number
}

/** A schedule with its whole definition. */
export interface ScheduleDetails extends Schedule {
  /** The serialized key. Absent if it is null. */
  readonly key?: Uint8Array
  /** The serialized value. Absent if it is null. */
  readonly value?: Uint8Array
  /** Times of the next five occurrences at most, in ms since the Unix epoch. */
  readonly upcomingAtMs: readonly number[]
  /** The headers of each record, without the two that the schedule adds. */
  readonly headers: readonly { readonly name: string; readonly value: Uint8Array | undefined }[]
}

/** A schedule after a change. */
export interface ChangedSchedule extends Schedule {
  /** The effect of the call. A call that was retried after a lost response may report `unchanged` for its own change. */
  readonly outcome: 'created' | 'updated' | 'unchanged'
  /** The former owner, if the caller took the schedule over because that principal may no longer write to the topic. */
  readonly previousPrincipal?: string
}

/** A schedule after `runNow`. */
export interface ScheduleRun extends Schedule {
  /** The time in the `sluice-schedule-time` header of the run's record, in ms since the Unix epoch. */
  readonly runAtMs: number
}

/** Options of a call that changes a schedule. */
export interface ScheduleChangeOptions extends CallOptions {
  /** Returns the result without changing anything, and registers no schema. Default `false`. */
  readonly validateOnly?: boolean
}

/** Options of `schedules.upsert`. */
export interface ScheduleUpsertOptions extends ScheduleChangeOptions {
  /**
   * Accepts a `skipIfUnfinishedIn` group whose first worker has not started yet. Default `false`, so that a mistyped name is
   * rejected.
   */
  readonly allowNewGroup?: boolean | undefined
}

const inputNames = [...timingNames, 'key', 'value', 'headers']

/** Hints for the option names of BullMQ and of cron libraries. */
const hints = {
  pattern: 'use cron',
  every: 'use everyMs',
  tz: 'use timeZone',
  timezone: 'use timeZone',
  data: 'use value',
  startDate: 'use startAtMs',
  endDate: 'use endAtMs',
  limit: 'use countMax',
  immediately: 'call schedules.runNow',
  protect: 'use skipIfUnfinishedIn',
  overlap: 'use skipIfUnfinishedIn',
}

type Side = 'key' | 'value'

interface Lookup {
  readonly cluster: ClusterView
  readonly deadline: Deadline
  /** A dry run registers no schema. */
  readonly validateOnly: boolean
}

/**
 * Manages schedules (repeating jobs). Available as `client.admin.schedules`. Every call but `runNow` is idempotent, accepts `signal`
 * and `timeoutMs`, and rejects with `SluiceError`. Changing a schedule requires being its owner or having delete
 * permission on its topic.
 *
 * @example
 * await client.admin.schedules.upsert(reports, 'daily', { cron: '0 9 * * *', timeZone: 'Europe/Berlin', value })
 */
export class ScheduleAdmin {
  readonly #cluster: ClusterView
  readonly #client: ScheduledClient

  constructor(cluster: ClusterView, client: ScheduledClient) {
    this.#cluster = cluster
    this.#client = client
  }

  /**
   * Creates a schedule, or replaces its definition. An existing schedule stays paused if it is, and keeps its next
   * occurrence unless `cron`, `timeZone`, `everyMs` or `startAtMs` changes. Requires write permission on the topic.
   *
   * For 30 s after a clock jump of more than 30 s, creating, resuming or changing the timing of a schedule waits, and may
   * time out.
   *
   * @throws SluiceError `INVALID_ARGUMENT` for an invalid option, expression or time zone, `MESSAGE_TOO_LARGE`,
   * `POLICY_VIOLATION` at the limit of schedules, and `GROUP_ID_NOT_FOUND` if `skipIfUnfinishedIn` names no share group.
   */
  async upsert<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    name: string,
    input: ScheduleInput<NotInferred<K>, NotInferred<V>>,
    options: ScheduleUpsertOptions = {},
  ): Promise<ChangedSchedule> {
    const handle = handleOf<K, V>(topic)
    const change = changeOf('upsert', handle, name, options)
    checkIsObject(input, "{ cron: '0 9 * * *', value }")
    checkNames('a schedule', input, inputNames, hints)
    throwProblem(timingProblem(input))
    const { cron = '', timeZone = 'UTC' } = timingIn(input)
    throwProblem(cronAmbiguity(cron) ?? timeZoneAmbiguity(timeZone))
    const allowsNew = allowsNewGroup(options)
    const cluster = this.#cluster
    const deadline = this.#client.deadline(options)
    // The lookup below would wait for a missing topic.
    if (change.validateOnly && (await existingTopic(cluster, handle.name, deadline)) === undefined)
      throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${handle.name}`)
    const { skipIfUnfinishedIn: group } = input
    if (group !== undefined) {
      const use = { option: 'skipIfUnfinishedIn', group }
      const isAllowed = async (): Promise<boolean> =>
        allowsNew || this.#hasGroup(change, group, deadline)
      await requireShareGroup(cluster, { ...use, allowsNew: isAllowed }, deadline)
    }
    const { validateOnly } = change
    const purpose = validateOnly ? 'inspect' : 'produce'
    cluster.use(handle.name, purpose)
    try {
      await awaitTopic(cluster, handle.name, deadline)
      const definition = {
        ...timingIn(input),
        ...(await scheduleRecordOf(handle, input, { cluster, deadline, validateOnly })),
      }
      const request = { ...change, definition, metadataOffset: cluster.cache.offsetOf(handle.name) }
      const isFirst = validateOnly && (await this.#client.partitionCount(options)) === 0
      const preview = isFirst ? await this.#validateFirst(request, deadline) : undefined
      return changedSchedule(change, preview ?? (await this.#create(request, deadline)))
    } catch (cause) {
      if (!(cause instanceof SluiceError) || cause.code !== 'INVALID_REQUEST') throw cause
      throw new SluiceError('INVALID_ARGUMENT', cause.message, { cause })
    } finally {
      cluster.release(handle.name, purpose)
    }
  }

  /**
   * Returns a schedule with its whole key, value and headers. Requires read permission on the topic.
   *
   * @throws SluiceError `RESOURCE_NOT_FOUND` if there is no such schedule.
   */
  async get(topic: NamedTopic, name: string, options: CallOptions = {}): Promise<ScheduleDetails> {
    checkSelector('schedules.get', options, [])
    throwProblem(nameProblem('the name of a schedule', name))
    const request = { topic: nameOf(topic), schedule: name }
    const deadline = this.#client.deadline(options)
    const partitionCount = await this.#client.partitionCount(options)
    if (partitionCount === 0) throw notFound(request)
    const scheduledPartition = partitionOfName(request.topic, name, partitionCount)
    const call = { scheduledPartition, request, deadline }
    const { schedules } = (await this.#client.request('list-schedules', call)).response
    const found = schedules.find(({ schedule }) => schedule === name)
    if (found === undefined) throw notFound(request)
    const { definition, upcomingAtMs = [], ...state } = found
    if (definition === undefined) {
      const message = `the leader of ${scheduledTopic}-${scheduledPartition} returned no definition`
      throw new SluiceError('UNKNOWN_SERVER_ERROR', message)
    }
    const { key, value } = definition
    const headers = definition.headers.map((each) => ({ name: each.header, value: each.value }))
    return {
      ...scheduleOf(state),
      ...(key && { key }),
      ...(value && { value }),
      headers,
      upcomingAtMs,
    }
  }

  /**
   * Lists the schedules of the topics that the caller may describe, sorted by topic and name. With `topic`, it lists
   * that topic's schedules with their keys and values, which requires read permission.
   */
  async list(
    options: CallOptions & { readonly topic?: NamedTopic } = {},
  ): Promise<readonly Schedule[]> {
    checkSelector('schedules.list', options, ['topic'])
    const request = options.topic === undefined ? {} : { topic: nameOf(options.topic) }
    const deadline = this.#client.deadline(options)
    const lists = Array.from(
      { length: await this.#client.partitionCount(options) },
      async (_, scheduledPartition) =>
        this.#client.request('list-schedules', { scheduledPartition, request, deadline }),
    )
    const schedules = (await Promise.all(lists)).flatMap(({ response }) => response.schedules)
    const order = ({ topic, name }: Schedule): string => `${topic} ${name}`
    return schedules.map(scheduleOf).sort((left, right) => (order(left) < order(right) ? -1 : 1))
  }

  /**
   * Pauses a schedule. Occurrences during the pause produce no records.
   *
   * @throws SluiceError `RESOURCE_NOT_FOUND` if there is no such schedule.
   */
  async pause(
    topic: NamedTopic,
    name: string,
    options: ScheduleChangeOptions = {},
  ): Promise<ChangedSchedule> {
    const change = changeOf('pause', topic, name, options)
    return changedSchedule(change, await this.#changeExisting(change, options))
  }

  /**
   * Resumes a schedule with its next occurrence in the future. Requires write permission on the topic.
   *
   * @throws SluiceError `RESOURCE_NOT_FOUND` if there is no such schedule.
   */
  async resume(
    topic: NamedTopic,
    name: string,
    options: ScheduleChangeOptions = {},
  ): Promise<ChangedSchedule> {
    const change = changeOf('resume', topic, name, options)
    return changedSchedule(change, await this.#changeExisting(change, options))
  }

  /**
   * Produces one record now, even if the schedule is paused, has ended or has an unfinished job. The next occurrence and
   * the count toward `countMax` do not change. Requires write permission on the topic.
   *
   * It rejects with `POLICY_VIOLATION` if the owner has used up its share of `scheduled.pending.max.records`. The SDK's own
   * retries add no second record, unless 16 other runs happen between two attempts.
   *
   * @throws SluiceError `RESOURCE_NOT_FOUND` if there is no such schedule.
   */
  async runNow(
    topic: NamedTopic,
    name: string,
    options: ScheduleChangeOptions = {},
  ): Promise<ScheduleRun> {
    const runId = Math.floor(this.#cluster.ports.entropy.random() * 2 ** 52)
    const change = { ...changeOf('run', topic, name, options), runId }
    const { description, runAtMs } = await this.#changeExisting(change, options)
    if (description === undefined) throw notFound(change)
    return { ...scheduleOf(description), runAtMs: present(runAtMs, 'the time of a run') }
  }

  /**
   * Removes a schedule. Resolves with false if there was none, which includes a retry after a lost response. The
   * records of past occurrences are still delivered.
   */
  async remove(
    topic: NamedTopic,
    name: string,
    options: ScheduleChangeOptions = {},
  ): Promise<boolean> {
    const { outcome } = await this.#changeExisting(
      changeOf('remove', topic, name, options),
      options,
    )
    return outcome === 'removed'
  }

  /** Creates `__scheduled` if necessary. */
  async #create(request: Change, deadline: Deadline): Promise<ChangeScheduleResponse> {
    this.#cluster.use(scheduledTopic, 'produce')
    try {
      const { partitions } = await awaitTopic(this.#cluster, scheduledTopic, deadline)
      return await this.#send(request, partitions.length, deadline)
    } finally {
      this.#cluster.release(scheduledTopic, 'produce')
    }
  }

  /**
   * Validates a schedule before `__scheduled` exists, on a leader of the schedule's topic. Resolves with undefined if that
   * broker needs `__scheduled`, because the topic has been created meanwhile.
   */
  async #validateFirst(
    change: Change,
    deadline: Deadline,
  ): Promise<ChangeScheduleResponse | undefined> {
    const cluster = this.#cluster
    const queries = [{ topic: change.topic, partition: 0 }]
    const send = async (leader: NodeId): Promise<Outcome<ChangeScheduleResponse | undefined>> => {
      const request = { ...change, partition: partitionIndex(0) }
      const timeoutMs = remainingMs(cluster.ports.clock, deadline, 1)
      const options = { timeoutMs, ...(deadline.signal && { signal: deadline.signal }) }
      const outcome = await cluster.request(leader, 'change-schedule', request, options)
      const needsTopic = !outcome.ok && outcome.code === 'NOT_LEADER_OR_FOLLOWER'
      return needsTopic ? { ok: true, value: undefined } : outcome
    }
    const [response] = (
      await retryUntilDone(cluster, queries, deadline, async () =>
        requestLeaders(cluster, queries, {
          onFault: 'BROKER_NOT_AVAILABLE',
          send: async (leader) => ({ ok: true, value: [await send(leader)] }),
        }),
      ).catch((cause: unknown) => {
        throw sluiceErrorOf(cause, 'validating a schedule')
      })
    ).values()
    return response
  }

  /** Whether the schedule already skips overlaps in this group. It can then be edited even if the group is missing. */
  async #hasGroup(change: Change, group: string, deadline: Deadline): Promise<boolean> {
    const timeoutMs = remainingMs(this.#cluster.ports.clock, deadline, 1)
    const all = await this.list({ timeoutMs, ...(deadline.signal && { signal: deadline.signal }) })
    const stored = all.find(({ topic, name }) => topic === change.topic && name === change.schedule)
    return stored?.skipIfUnfinishedIn === group
  }

  /** Does not create `__scheduled`: without it, there is no schedule. */
  async #changeExisting(change: Change, options: CallOptions): Promise<ChangeScheduleResponse> {
    const deadline = this.#client.deadline(options)
    const partitionCount = await this.#client.partitionCount(options)
    return partitionCount === 0
      ? { outcome: 'missing' }
      : this.#send(change, partitionCount, deadline)
  }

  async #send(
    request: Change,
    partitionCount: number,
    deadline: Deadline,
  ): Promise<ChangeScheduleResponse> {
    const scheduledPartition = partitionOfName(request.topic, request.schedule, partitionCount)
    const call = { scheduledPartition, request, deadline }
    return (await this.#client.request('change-schedule', call)).response
  }
}

type Change = Omit<ChangeScheduleRequest, 'partition'>

function changeOf(
  action: Change['action'],
  topic: NamedTopic,
  name: string,
  options: ScheduleChangeOptions,
): Change {
  const names = action === 'upsert' ? ['validateOnly', 'allowNewGroup'] : ['validateOnly']
  checkSelector(`schedules.${action === 'run' ? 'runNow' : action}`, options, names)
  throwProblem(nameProblem('the name of a schedule', name))
  const { validateOnly = false } = options
  if (typeof (validateOnly as unknown) !== 'boolean')
    throwProblem('validateOnly must be true or false')
  return { action, topic: nameOf(topic), schedule: name, metadataOffset: 0, validateOnly }
}

function throwProblem(problem: string | undefined): void {
  if (problem !== undefined) throw new SluiceError('INVALID_ARGUMENT', problem)
}

function changedSchedule(change: Change, response: ChangeScheduleResponse): ChangedSchedule {
  const { outcome, description, ...owner } = response
  if (outcome === 'missing' || outcome === 'removed') throw notFound(change)
  return { ...scheduleOf(present(description, 'the schedule in a response')), outcome, ...owner }
}

function notFound({ topic, schedule }: Pick<Change, 'topic' | 'schedule'>): SluiceError {
  const message = `topic ${topic} has no schedule ${schedule}. To list the schedules: sluice schedule list`
  return new SluiceError('RESOURCE_NOT_FOUND', message)
}

function scheduleOf({ topic, schedule: name, isEnded, ...state }: ScheduleDescription): Schedule {
  return { topic, name, ...state, isEnded: isEnded === true }
}

/** Serializes the record of a schedule as a producer would, including the lookup of its schema IDs. */
async function scheduleRecordOf<K, V>(
  topic: TopicHandle<K, V>,
  record: ProducerRecord<K, V>,
  lookup: Lookup,
): Promise<Pick<ScheduleDefinition, Side | 'headers'>> {
  const bind = async <T>(serde: Serde<T>, side: Side): Promise<Serde<T>> => {
    const binding = bindingOf(serde)
    if (binding === undefined) return serde
    const id = await schemaIdOf(binding, topic.name, side, lookup)
    return boundSerde(serde, (each) => each.boundTo(lookup.cluster, () => id, side === 'value'))
  }
  const bound = {
    name: topic.name,
    key: await bind(topic.key, 'key'),
    value: await bind(topic.value, 'value'),
  }
  const { key, value, headers } = withOrderedKey(
    lookup.cluster,
    topic.name,
    encodeRecord(bound, record, 0),
  )
  return {
    ...(key && { key }),
    ...(value && { value }),
    headers: headers.map((each) => ({
      header: each.name,
      ...(each.value && { value: each.value }),
    })),
  }
}

async function schemaIdOf(
  binding: SchemaBinding,
  topic: string,
  side: Side,
  { cluster, deadline, validateOnly }: Lookup,
): Promise<number> {
  const subject = binding.subjectFor(topic, side)
  const lookup = { subject, registers: binding.registers, deadline }
  if (!validateOnly) return binding.idIn(cluster, lookup)
  const id = await binding.dryRunIdIn(cluster, lookup)
  return id ?? (subject === subjectOf(topic, side) ? unregisteredSchemaId : noId)
}
