/**
 * Checks a topology against all committed offsets of its application, before the process creates a topic or joins the
 * group. A refused version therefore leaves nothing behind and does not disturb running processes.
 */
import { type FetchedOffset } from '../../../../protocol/core/api/group-offsets.ts'
import {
  applicationTopic,
  changelogTopic,
  internalName,
  streamsRoles,
} from '../../../../cluster/ownership/core/names.ts'
import { Dataflow } from '../../core/topology/changes/dataflow.ts'
import {
  distinctChanges,
  newStoreChange,
  removedRepartitionChange,
  type TopologyChange,
} from '../../core/topology/changes/input-changes.ts'
import {
  decodeLineage,
  formatHashOf,
  pathsFrom,
  targetId,
} from '../../core/topology/changes/lineage.ts'
import {
  hasLegacyProgress,
  type InputOffset,
  listsChangelog,
} from '../../core/topology/offset-metadata.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { isMarker } from '../../core/topology/time/progress-header.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../../../client/errors.ts'
import { readStableOffsets } from '../../../../client/group/stable-offsets.ts'
import { type PlanDeps } from '../plan/task-plan.ts'
import { checkStoreFormat, storeFormatOf } from '../state/change-logging-rows.ts'
import { inputOffsetsOf, lastSubtopologies, legacyStores } from '../state/changelog-checks.ts'
import {
  type ChangeDeps,
  changesAt,
  hasProgress,
  isListedByTask,
  throwIfRefused,
} from './offset-changes.ts'
import { readRange } from './read-range.ts'

interface Check extends ChangeDeps, PlanDeps {
  readonly calls: CoordinatorClient
  /** The topics of the cluster. */
  readonly topics: readonly Topic[]
  /** The offsets that have progress. `input` is the name of the topic in the topology, if that reads it. */
  readonly offsets: readonly (InputOffset & { readonly input: string })[]
}

interface Topic {
  readonly name: string
  readonly id: string
}

/** Throws `TopologyError` if the topology would give wrong results over the application's state. */
export async function checkTopologyChanges(topology: Topology, deps: PlanDeps): Promise<void> {
  const check = await loadCheck(new Dataflow(topology), deps)
  if (check === undefined) return
  for (const store of check.flow.stores) await checkFormat(store, check)
  const found = [...(await removedRepartitions(check)), ...(await unlistedStores(check))]
  for (const committed of check.offsets) {
    const { changes } = await changesAt(committed.input, committed, check)
    const isRead = check.flow.inputs.includes(committed.input)
    found.push(...changes.filter(({ name }) => isRead || !hasCurrentInputs(name, check)))
  }
  const changes: TopologyChange[] = []
  for (const change of distinctChanges(found)) {
    if (deps.acceptChanges.includes(change.name)) continue
    if (change.action !== 'drain') changes.push(change)
    else if (await hasUnreadRecords(change.name, check)) {
      const message = `${change.message} It still has unprocessed records: run the previous version until its lag is 0.`
      changes.push({ ...change, action: 'refuse', message })
    }
  }
  throwIfRefused(changes, deps.applicationId)
  const { telemetry } = deps.cluster.ports
  for (const { message: reason } of changes)
    telemetry.log('info', 'streams-store-filling', { reason })
}

/** Returns undefined for an application without offsets. Open transactions are not awaited: each task checks again. */
async function loadCheck(flow: Dataflow, deps: PlanDeps): Promise<Check | undefined> {
  const { cluster, applicationId, admin } = deps
  const { signal = new AbortController().signal } = deps.deadline
  const calls = new CoordinatorClient(cluster, { type: 'group', key: applicationId })
  const request = { groupId: applicationId, partitions: 'all', isStableRequired: false } as const
  const outcome = await calls.request('fetch-offsets', request, { atMs: Infinity, signal })
  if (!outcome.ok) throw errorOfRejection(outcome)
  const fetched = outcome.value.partitions
  if (fetched.length === 0) return undefined
  const topics = (await admin.listTopics({ signal })).map(({ name, id = '' }) => ({ name, id }))
  const offsets = topics.flatMap((topic) => {
    const internal = flow.topology.internalTopics.find(
      ({ name }) => applicationTopic(applicationId, name) === topic.name,
    )
    const input = internal?.name ?? topic.name
    return inputOffsetsOf(fetched, [topic])
      .filter(hasProgress)
      .map((offset) => ({ ...offset, input }))
  })
  const check = { ...deps, flow, signal, calls, topics, offsets }
  // What a former repartition topic fed is also recorded in the offsets upstream of it.
  return {
    ...check,
    offsets: offsets.filter(
      ({ input }) => flow.inputs.includes(input) || !isRepartitionName(input, applicationId),
    ),
  }
}

/** Restoration checks the format too, but by then other tasks of this version have written records. */
async function checkFormat(store: StoreSpec, check: Check): Promise<void> {
  const { cluster, admin, applicationId, offsets, topics, signal } = check
  const topic = changelogTopic(applicationId, store)
  const id = targetId({ type: 'store', name: store.name })
  const isSame = offsets.some(
    ({ metadata }) => decodeLineage(metadata).paths.get(id)?.format === formatHashOf(store),
  )
  if (isSame || offsets.length === 0 || !topics.some(({ name }) => name === topic)) return
  for (const { partition, offset: to = 0 } of await admin.listOffsets(
    topic,
    { type: 'latest' },
    { signal },
  ))
    for await (const [first] of readRange(cluster, { topic, partition, from: 0, to }, signal)) {
      checkStoreFormat(store, first && storeFormatOf(first), applicationId)
      return
    }
}

function isRepartitionName(topic: string, applicationId: string): boolean {
  return (
    topic.startsWith(applicationTopic(applicationId, '')) &&
    streamsRoles.some((role) => topic.endsWith(internalName('', role)))
  )
}

/** The offsets of a former input never change, so they count only until a version without that input has committed. */
function hasCurrentInputs(store: string, { flow, offsets }: Check): boolean {
  const id = targetId({ type: 'store', name: store })
  return offsets.some(({ input, metadata }) => {
    const inputs = decodeLineage(metadata).paths.get(id)?.inputs
    return inputs !== undefined && inputs === pathsFrom(flow, input).get(id)?.inputs
  })
}

/** For offsets without a lineage, the coordinator still has the topology that ran last. */
async function removedRepartitions(check: Check): Promise<readonly TopologyChange[]> {
  const { flow, applicationId, offsets, topics } = check
  const prefix = applicationTopic(applicationId, '')
  const unused = topics
    .filter(({ name }) => isRepartitionName(name, applicationId))
    .map(({ name }) => name.slice(prefix.length))
    .filter((name) => !flow.isInternal(name))
  const lineages = offsets
    .filter(({ input }) => flow.inputs.includes(input))
    .map(({ metadata }) => decodeLineage(metadata))
  const last = (await lastSubtopologies(check.calls, check.deadline)).flatMap(
    ({ repartitionSourceTopics }) => repartitionSourceTopics,
  )
  const wasUsed = (name: string): boolean =>
    last.some((topic) => topic.name === prefix + name) ||
    lineages.some(({ paths }) => paths.has(targetId({ type: 'repartition', name })))
  return unused.filter(wasUsed).map(removedRepartitionChange)
}

/** Finds the new stores that a task could not recognize as new, because its offsets have no lineage. */
async function unlistedStores(check: Check): Promise<readonly TopologyChange[]> {
  const { flow, applicationId, offsets, topics } = check
  const isLost = hasLegacyProgress(offsets) ? await legacyStores(check.calls, check) : undefined
  const obstacle =
    'the committed offsets do not record the previous topology. Run that topology with this release first'
  return offsets.flatMap((committed) => {
    if (decodeLineage(committed.metadata).isComplete) return []
    const targets = flow.targetsAt(flow.downstream(flow.sourcesOf(committed.input)))
    const stores = targets.filter((target) => {
      if (target.type !== 'store') return false
      const changelog = changelogTopic(applicationId, target)
      const exists = topics.some(({ name }) => name === changelog)
      if (hasLegacyProgress([committed])) return !exists && isLost?.(changelog) === false
      if (
        isListedByTask(flow, committed.input, target) ||
        listsChangelog(committed, changelog) !== false
      )
        return false
      // Only partition 0 lists the changelogs of other tasks.
      return (
        committed.partition === 0 ||
        (!exists && offsets.every((other) => listsChangelog(other, changelog) !== true))
      )
    })
    return stores.map(({ name }) => newStoreChange(name, obstacle))
  })
}

/** Reads the topic, because its lag also counts transaction markers, aborted records and watermarks. */
async function hasUnreadRecords(name: string, check: Check): Promise<boolean> {
  const { cluster, admin, calls, signal } = check
  const topic = check.topics.find(
    (each) => each.name === applicationTopic(check.applicationId, name),
  )
  if (topic === undefined) return false
  // A transaction that is still committing may add records to the topic.
  const isAwaited = ({ topicId }: FetchedOffset): boolean =>
    check.topics.some(({ id }) => id === topicId)
  const fetched = await readStableOffsets(calls, { clock: cluster.ports.clock, signal, isAwaited })
  const committed = inputOffsetsOf(fetched, [topic])
  for (const { partition, offset: to = 0 } of await admin.listOffsets(
    topic.name,
    { type: 'latest' },
    { signal },
  )) {
    const from = committed.find((each) => each.partition === partition)?.offset ?? 0
    for await (const records of readRange(
      cluster,
      { topic: topic.name, partition, from, to },
      signal,
    ))
      if (records.some(({ headers }) => !isMarker(headers))) return true
  }
  return false
}
