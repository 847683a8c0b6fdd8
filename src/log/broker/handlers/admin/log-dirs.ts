/** Handles DescribeLogDirs and AlterReplicaLogDirs (KIP-113). */
import { type ItemError, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  type AlterReplicaLogDirsRequest,
  type AlterReplicaLogDirsResponse,
  type DescribedLog,
  type DescribedLogDir,
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse,
} from '../../../../protocol/core/api/log-directories.ts'
import { type PartitionId } from '../../../partitions/core/fetch-session.ts'
import { PartitionMap } from '../../../../base/partition-map.ts'
import { type LogDirectory } from '../../../storage/log-directory.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { inSlices } from '../../../../runtime/time-slicer.ts'
import { type BrokerDeps } from '../../broker-deps.ts'

export async function describeLogDirs(
  deps: BrokerDeps,
  { topics }: DescribeLogDirsRequest,
): Promise<Outcome<DescribeLogDirsResponse>> {
  const { directories } = deps
  const described: DescribedLogDir[] = []
  for (const [directory, logs] of await describeLogs(deps, topics))
    described.push(await describe(deps, directory, logs))
  const unopened = directories.unopened.map(({ path, state }) => ({ path, state, logs: [] }))
  return { ok: true, value: { directories: [...described, ...unopened] } }
}

/**
 * Describes the logs of the given topics, or of all topics, and lets other requests run meanwhile. A partition is looked
 * up in all directories at once, so a move that completes during a pause cannot duplicate or hide it.
 */
async function describeLogs(
  deps: BrokerDeps,
  topics: readonly string[] | undefined,
): Promise<ReadonlyMap<LogDirectory, readonly DescribedLog[]>> {
  const { topicIds } = deps.metadata.current()
  const topicFilter = topics && new Set(topics.map((name) => topicIds.get(name)))
  const directories = deps.directories.all()
  const listed = directories.flatMap((directory) =>
    directory.copies().filter((copy) => topicFilter?.has(copy.state.topicId) !== false),
  )
  const byDirectory = new Map(
    directories.map((directory) => [directory, new Array<DescribedLog>()]),
  )
  const visited = new PartitionMap<true>()
  const visit = (id: PartitionId): void => {
    if (visited.get(id) === true) return
    visited.set(id, true)
    for (const [directory, logs] of byDirectory) {
      const log = describeLog(deps, directory, id)
      if (log !== undefined) logs.push(log)
    }
  }
  for await (const slice of inSlices(listed, deps.ports.clock))
    for (const { state } of slice) visit(state)
  return byDirectory
}

/** Returns undefined unless the directory has the partition's current or future log. */
function describeLog(
  deps: BrokerDeps,
  directory: LogDirectory,
  id: PartitionId,
): DescribedLog | undefined {
  const state = directory.copyOf(id)?.state
  if (state === undefined || directory.hasUnservedSource(id)) return undefined
  const topic = deps.metadata.current().topics.get(id.topicId)?.name
  if (topic === undefined) return undefined
  const { partition, row, end } = state
  const isFuture = row.role === 'future'
  const hosted = deps.partitions.find(id)
  const targetOffset = isFuture ? hosted?.log.endOffset() : hosted?.state.highWatermark()
  const bytes = state.segments().reduce((sum, segment) => sum + segment.bytes, 0)
  const offsetLag = Math.max(0, (targetOffset ?? end) - end)
  return { topic, partition, bytes, endOffset: end, offsetLag, isFuture }
}

async function describe(
  deps: BrokerDeps,
  directory: LogDirectory,
  logs: readonly DescribedLog[],
): Promise<DescribedLogDir> {
  const { directoryId, path } = directory
  const disk = await orUndefined(async () => directory.space())
  const scrub = directory.scrubProgress()
  const objectStore = deps.services.sole.remoteLog?.stateOf(path)
  const more = {
    ...(disk && { disk }),
    ...(scrub && { scrub }),
    ...(objectStore && { objectStore }),
  }
  return { path, directoryId, state: directory.state(), ...more, logs }
}

/** Returns undefined on a storage fault, so that the directory is still described. */
async function orUndefined<T>(query: () => Promise<T>): Promise<T | undefined> {
  try {
    return await query()
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return undefined
  }
}

/** Validates and queues the moves, which run in the background. */
export function alterReplicaLogDirs(
  deps: BrokerDeps,
  { moves }: AlterReplicaLogDirsRequest,
): Outcome<AlterReplicaLogDirsResponse> {
  const results = moves.map((move) => {
    const error = startMove(deps, move)
    const { topic, partition } = move
    return { topic, partition, ...(error !== undefined && { error }) }
  })
  return { ok: true, value: { moves: results } }
}

function startMove(
  deps: BrokerDeps,
  { topic, partition, path }: AlterReplicaLogDirsRequest['moves'][number],
): ItemError | undefined {
  const { directories, partitions, identity, metadata } = deps
  const topicId = metadata.current().topicIds.get(topic)
  const hosted = topicId === undefined ? undefined : partitions.find({ topicId, partition })
  const name = `${topic}-${partition}`
  const to = directories.all().find((directory) => directory.path === path)
  if (to === undefined) {
    const known = directories.all().map((directory) => directory.path)
    const message = `${path} is not an open log directory of broker ${identity.nodeId}: it has ${known.join(', ')}`
    return { code: 'INVALID_REQUEST', message }
  }
  if (hosted === undefined) {
    const message = `broker ${identity.nodeId} has no replica of ${name}`
    return { code: 'UNKNOWN_TOPIC_OR_PARTITION', message }
  }
  if (to.state() !== 'online' || !hosted.isWritable()) {
    const where = to.state() === 'online' ? hosted.log.directory() : to
    return { code: 'KAFKA_STORAGE_ERROR', message: `${where.path} is ${where.state()}` }
  }
  deps.moves.request(hosted, to.directoryId)
  return undefined
}
