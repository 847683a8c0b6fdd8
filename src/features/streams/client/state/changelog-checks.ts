/**
 * Prevents an application from resuming at committed offsets whose state is gone, because a changelog is missing, was
 * recreated or has lost records. `features/streams/core/topology/offset-metadata.ts` records which changelog ranges each offset depends
 * on. Also prevents it from adding its input to its state again, because the offsets are gone.
 */
import { isUnlimitedRetention } from '../../../../config/value.ts'
import { type FetchedOffset } from '../../../../protocol/core/api/group-offsets.ts'
import { type SubtopologySpec } from '../../../../protocol/core/api/streams-tasks.ts'
import { tasksTopic } from '../../../../cluster/ownership/core/names.ts'
import {
  type ChangelogRange,
  dependsOn,
  expiresByEventTime,
  hasLegacyProgress,
  type InputOffset,
  isRecreated,
  requiredRange,
} from '../../core/topology/offset-metadata.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { readStableOffsets } from '../../../../client/group/stable-offsets.ts'
import { readRange } from '../changes/read-range.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type TaskContext } from '../tasks/task-context.ts'
import { type PlannedTask, type PlanDeps, type TaskTopic } from '../plan/task-plan.ts'

/** A new leader's high watermark may lag briefly, so a changelog that looks too short is checked again. */
const endAttemptCountMax = 5
const endRetryMs = 400

/** The offset range of a changelog partition when its task starts. */
export interface CheckedChangelog extends ChangelogRange {
  /** The end offset that the committed offsets depend on. At most `end`. */
  readonly requiredEnd: number
}

/** Returns the committed offsets that belong to `topics`. */
export function inputOffsetsOf(
  fetched: readonly FetchedOffset[],
  topics: readonly { readonly id: string }[],
): readonly InputOffset[] {
  return fetched.flatMap(({ topicId, partition, committed }) =>
    committed !== undefined && topics.some(({ id }) => id === topicId)
      ? [{ topicId, partition, offset: committed.offset, metadata: committed.metadata }]
      : [],
  )
}

/** Checks changelog topics before the application creates the missing ones, which would hide the loss. */
export class ChangelogTopicCheck {
  readonly #applicationId: string
  readonly #offsets: readonly InputOffset[]
  readonly #isLegacyStore: (changelogName: string) => boolean

  private constructor(
    applicationId: string,
    offsets: readonly InputOffset[],
    isLegacyStore: (changelogName: string) => boolean,
  ) {
    this.#applicationId = applicationId
    this.#offsets = offsets
    this.#isLegacyStore = isLegacyStore
  }

  /** Reads the application's committed offsets in `inputs`. */
  static async load(inputs: readonly TaskTopic[], deps: PlanDeps): Promise<ChangelogTopicCheck> {
    const { cluster, applicationId } = deps
    const { signal = new AbortController().signal } = deps.deadline
    const calls = new CoordinatorClient(cluster, { type: 'group', key: applicationId })
    const options = { clock: cluster.ports.clock, signal, isAwaited: () => false }
    const offsets = inputOffsetsOf(await readStableOffsets(calls, options), inputs)
    const isLegacyStore = hasLegacyProgress(offsets) ? await legacyStores(calls, deps) : () => false
    return new ChangelogTopicCheck(applicationId, offsets, isLegacyStore)
  }

  /** True if the changelog must exist already. */
  isRequired(changelogName: string): boolean {
    return dependsOn(this.#offsets, changelogName) || this.#isLegacyStore(changelogName)
  }

  /** Throws if a required changelog is missing (undefined) or was recreated. */
  check(store: StoreSpec, name: string, topic: TaskTopic | undefined): TaskTopic {
    if (topic !== undefined && !isRecreated(this.#offsets, topic)) return topic
    const problem = topic === undefined ? 'does not exist' : 'was deleted and created again'
    throw stateLostError(this.#applicationId, store, `${name} ${problem}`)
  }
}

/**
 * Distinguishes a lost changelog from that of a new store when an older version committed the offsets. The coordinator
 * knows the last topology of a streams group. If the tasks topic is missing, the offsets were restored without the
 * application's topics, so every changelog is required.
 */
export async function legacyStores(
  calls: CoordinatorClient,
  { cluster, applicationId, deadline }: PlanDeps,
): Promise<(changelogName: string) => boolean> {
  if ((await existingTopic(cluster, tasksTopic(applicationId), deadline)) === undefined)
    return () => true
  const subtopologies = await lastSubtopologies(calls, deadline)
  const changelogs = subtopologies.flatMap(({ changelogTopics }) => changelogTopics)
  return (changelogName) => changelogs.some(({ name }) => name === changelogName)
}

/** The topology that a streams group ran last. Empty for a consumer group. */
export async function lastSubtopologies(
  calls: CoordinatorClient,
  deadline: PlanDeps['deadline'],
): Promise<readonly SubtopologySpec[]> {
  const outcome = await calls.request('describe-groups', { groupIds: [calls.key] }, deadline)
  return (outcome.ok ? outcome.value.groups[0]?.topology?.subtopologies : undefined) ?? []
}

/** Throws unless the changelog partitions of a task hold everything that its committed `offsets` depend on. */
export async function checkChangelogs(
  { changelogs, partition }: PlannedTask,
  offsets: readonly InputOffset[],
  context: TaskContext,
  signal: AbortSignal,
): Promise<ReadonlyMap<StoreSpec, CheckedChangelog>> {
  const checked = Array.from(changelogs, async ([store, topic]) => {
    const { fullName } = topic
    const required = requiredRange(offsets, topic)
    const [start, firstEnd] = await Promise.all([
      startOf(context.admin, fullName, partition, signal),
      context.endOffsetOf(fullName, partition, signal),
    ])
    const requiredEnd = required?.end ?? firstEnd
    let end = firstEnd
    for (let attempt = 1; end < requiredEnd && attempt < endAttemptCountMax; attempt++) {
      await sleep(context.clock, endRetryMs, signal)
      end = await context.endOffsetOf(fullName, partition, signal)
    }
    const name = `${fullName}-${partition}`
    if (end < requiredEnd) {
      const problem = `${name} ends at offset ${end} but had reached offset ${requiredEnd}`
      throw stateLostError(context.applicationId, store, problem)
    }
    const isTruncated = start > (required?.start ?? start)
    // The newest record of such a store holds its stream time, which never expires.
    const isLost = async (): Promise<boolean> =>
      store.retentionMs === undefined
        ? !(await hasRetentionOverride(context.admin, fullName))
        : start >= requiredEnd || offsets.some(({ metadata }) => expiresByEventTime(metadata))
    if (isTruncated && (await isLost()))
      throw stateLostError(
        context.applicationId,
        store,
        `${name} has lost its records below offset ${start}`,
      )
    return [store, { start, end, requiredEnd }] as const
  })
  return new Map(await Promise.all(checked))
}

/** Throws if a task has state but no offsets. `TaskStarter` checks again, because offsets can also vanish later. */
export async function checkOffsetsExist(
  tasks: readonly PlannedTask[],
  deps: PlanDeps,
): Promise<void> {
  const { cluster, applicationId } = deps
  const { signal = new AbortController().signal } = deps.deadline
  const calls = new CoordinatorClient(cluster, { type: 'group', key: applicationId })
  const lacksOffsets = async (candidates: readonly PlannedTask[], isAwaited: boolean) => {
    const options = { clock: cluster.ports.clock, signal, isAwaited: () => isAwaited }
    const fetched = await readStableOffsets(calls, options)
    return candidates.filter((task) =>
      readsUserTopic(task)
        ? inputOffsetsOf(fetched, task.topics).every(
            ({ partition }) => partition !== task.partition,
          )
        : fetched.every(({ committed }) => committed === undefined),
    )
  }
  for (const task of await lacksOffsets(tasks, false)) {
    const error = await offsetsLostError(task, { ...deps, signal })
    // Another process may have made the task's first commit in the meantime.
    if (error !== undefined && (await lacksOffsets([task], true)).length > 0) throw error
  }
}

/** Any other task lacks offsets after its repartition topic was renamed, and then receives only new records. */
export function readsUserTopic({ topics }: PlannedTask): boolean {
  return topics.some(({ name, fullName }) => name === fullName)
}

/** For a task without offsets. Returns undefined if its stores are empty, or named in `acceptChanges`. */
export async function offsetsLostError(
  { changelogs, partition }: PlannedTask,
  deps: Pick<PlanDeps, 'cluster' | 'admin' | 'applicationId' | 'acceptChanges'> & {
    readonly signal: AbortSignal
  },
): Promise<TopologyError | undefined> {
  const { cluster, admin, applicationId, acceptChanges, signal } = deps
  const names: string[] = []
  for (const [{ name, isHistory = false }, { fullName: topic }] of changelogs) {
    if (isHistory || acceptChanges.includes(name)) continue
    const options = { partitions: [partition], signal }
    const [end] = await admin.listOffsets(topic, { type: 'latest' }, options)
    // The end offset also counts aborted records.
    const batches = readRange(cluster, { topic, partition, from: 0, to: end?.offset ?? 0 }, signal)
    if ((await batches.next()).done !== true) names.push(name)
    await batches.return(undefined)
  }
  if (names.length === 0) return undefined
  return new TopologyError(
    `Application ${applicationId} has state in ${names.join(', ')} but no committed offsets for partition ${partition}, so it would add the same input to that state again. Its group has expired or was deleted, or an input topic was replaced. If the state holds none of the current input, set acceptChanges: [${names.map((name) => `'${name}'`).join(', ')}]. Otherwise, rebuild the state from the input topics: sluice streams reset ${applicationId}`,
  )
}

export async function startOf(
  admin: Admin,
  topic: string,
  partition: number,
  signal: AbortSignal,
): Promise<number> {
  const options = { partitions: [partition], signal }
  const [first] = await admin.listOffsets(topic, { type: 'earliest' }, options)
  return first?.offset ?? 0
}

/** True if an administrator set a retention limit on the changelog, and so chose to let old rows expire. */
async function hasRetentionOverride(admin: Admin, name: string): Promise<boolean> {
  const entries = await admin.describeConfig({ type: 'topic', name })
  return entries.some(
    ({ key, value, source }) =>
      ['retention.ms', 'retention.bytes'].includes(key) &&
      source === 'topic' &&
      !isUnlimitedRetention(value),
  )
}

function stateLostError(applicationId: string, store: StoreSpec, problem: string): TopologyError {
  return new TopologyError(
    `Application ${applicationId} cannot resume from its committed offsets, because the state of store ${store.name} is lost: the changelog ${problem}. Restore the changelog, or rebuild the state from the input topics: sluice streams reset ${applicationId}`,
  )
}
