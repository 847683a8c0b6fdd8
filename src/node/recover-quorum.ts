/**
 * The two repairs of the metadata quorum, which both read the metadata directory of a stopped node. `restoreMetadata`
 * returns committed metadata that the quorum lost. `recoverQuorum` continues from one surviving controller after a
 * majority of the voters is permanently lost. Its entire metadata log becomes the cluster's, and anything that the lost
 * voters committed beyond its end is lost. So the caller is shown where the log ends, and must confirm.
 */
import {
  type ClusterId,
  type DirectoryId,
  epoch,
  type Epoch,
  type NodeId,
  type Offset,
  offset,
} from '../base/id.ts'
import { type Endpoint } from '../protocol/core/api/endpoint.ts'
import { type Settings } from '../config/settings.ts'
import {
  type DataLoss,
  planDataLoss,
  recoveredImage,
} from '../cluster/controller/core/cluster/recovery.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { hostIdOf } from '../cluster/metadata/core/hosts.ts'
import { encodeSnapshot } from '../cluster/metadata/core/snapshot/snapshot-codec.ts'
import { metadataPartition, metadataTopicId } from '../cluster/raft/core/metadata-topic.ts'
import { recoveryEpoch, recoveryOffset } from '../cluster/raft/core/recovery.ts'
import { VoterSet } from '../cluster/raft/core/voter-set.ts'
import { encodeBatch } from '../protocol/core/record/batch-writer.ts'
import { encodeControlRecord } from '../protocol/core/record/control-record.ts'
import { readStart } from '../cluster/raft/read-start.ts'
import { SnapshotFiles } from '../cluster/raft/snapshot-files.ts'
import { ElectionStore } from '../log/storage/election-store.ts'
import { LogDirectory } from '../log/storage/log-directory.ts'
import { type PartitionLog } from '../log/storage/partition-log.ts'
import { checkDirectory, pathsOf, faultsAsFailures } from './directories.ts'
import { planListeners, rolesOf } from './listeners/listener-plan.ts'
import { StartFailure } from './start-failure.ts'
import {
  type RestoreMetadataRequest,
  type RestoreMetadataResponse,
} from '../protocol/core/api/restore-metadata.ts'
import { encodeRecord } from '../cluster/metadata/core/record-codec.ts'
import { imageRecords } from '../cluster/metadata/core/snapshot/image-records.ts'
import { quorumCheckpointFile } from '../cluster/raft/quorum-checkpointer.ts'
import { type Ports } from '../ports/ports.ts'
import { CommittedLog } from '../cluster/raft/committed-log.ts'
import { loadMetadata } from '../cluster/raft/metadata-loader.ts'
import { MetadataPublisher } from '../cluster/raft/metadata-publisher.ts'
import { metadataStorageSettings } from '../log/storage/storage-settings.ts'

/** Describes the surviving controller's metadata log. */
export interface SurvivingLog extends DataLoss {
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /** The latest voter set in the log. */
  readonly voters: readonly NodeId[]
  readonly endOffset: Offset
  readonly epoch: Epoch
  /** The timestamp of its newest record. Absent if no record has one. */
  readonly writtenAtMs?: number
  /** The brokers whose disks are assumed lost in the partition lists. */
  readonly lostBrokers: readonly NodeId[]
}

export interface RecoverQuorumOptions {
  readonly ports: StoppedNodePorts
  readonly settings: Settings
  /** The nodes whose log directories are lost. Defaults to the other voters. */
  readonly lostBrokers?: readonly number[]
  /** Decides whether to recover from this log. Nothing has been changed when it is called. */
  readonly confirm: (survivor: SurvivingLog) => Promise<boolean>
}

/** Makes this node the only voter. Returns false if the caller does not confirm. Throws `StartFailure`. */
export async function recoverQuorum(options: RecoverQuorumOptions): Promise<boolean> {
  const { ports, settings } = options
  const { metadata: path } = pathsOf(settings)
  const endpoint = controllerEndpoint(settings)
  return withMetadataDirectory({ ports, path, settings }, async (directory, marker) => {
    const { clusterId, nodeId } = marker
    const election = await ElectionStore.open({ files: ports.files, path: `${path}/election` })
    try {
      return await takeOver({ ...options, path, directory, election, clusterId, nodeId, endpoint })
    } finally {
      await election.close()
    }
  })
}

/** A stopped controller whose metadata directory is open. */
interface StoppedNode extends RecoverQuorumOptions {
  readonly path: string
  readonly directory: LogDirectory
  readonly election: ElectionStore
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  readonly endpoint: Endpoint
}

async function takeOver(node: StoppedNode): Promise<boolean> {
  const { ports, path, directory, election, clusterId, nodeId, endpoint, settings } = node
  const log = directory.find(metadataTopicId, metadataPartition)
  const identity = { clusterId, nodeId, directoryId: directory.directoryId }
  const snapshots = await SnapshotFiles.open(ports, path)
  const { raft, image } =
    log === undefined
      ? { raft: undefined, image: undefined }
      : await readStart({
          ports,
          identity,
          log,
          snapshots,
          election,
          settings,
          controllerListener: endpoint,
        })
  const voters = raft?.log.voterSets.at(-1)?.voters.voters ?? []
  if (log === undefined || raft === undefined || voters.length === 0) {
    const message = `${path} has no metadata to recover: recover from another node.`
    throw new StartFailure('STORAGE_FAILED', message)
  }
  const { endOffset, epochs, start } = raft.log
  const last = epochs.at(-1)?.epoch ?? start?.epoch ?? epoch(0)
  const writtenAtMs = await log.greatestTimestampMs({ upTo: endOffset, below: Infinity })
  const known = await imageAt(log, image, log.endOffset())
  const otherVoters = voters.map((voter) => voter.nodeId).filter((id) => id !== nodeId)
  const lostBrokers = brokersOn(
    known,
    node.lostBrokers ?? otherVoters,
    node.lostBrokers !== undefined,
  )
  const ownIds = await ownDirectoryIds(node)
  const isLost = (id: NodeId, directoryId: DirectoryId | undefined): boolean =>
    lostBrokers.includes(id) || (id === nodeId && !ownIds.has(directoryId))
  const isConfirmed = await node.confirm({
    clusterId,
    nodeId,
    voters: voters.map((voter) => voter.nodeId),
    endOffset,
    epoch: last,
    ...(writtenAtMs > 0 && { writtenAtMs }),
    lostBrokers,
    ...planDataLoss(known, isLost),
  })
  if (!isConfirmed) return false
  // With more than three voters a second one may have survived, so partition leader elections wait for all of them
  // unless the caller names the lost brokers.
  const areLossesKnown = node.lostBrokers !== undefined || voters.length <= 3
  await becomeSoleVoter(node, {
    log,
    snapshots,
    image: recoveredImage(known, areLossesKnown ? lostBrokers : []),
    next: {
      epoch: recoveryEpoch(epoch(Math.max(last, election.load()?.epoch ?? 0))),
      endOffset: recoveryOffset(endOffset),
    },
  })
  return true
}

/** Writes `image` as the newest snapshot, with this node as the only voter. */
async function becomeSoleVoter(
  { ports, directory, election, nodeId, endpoint }: StoppedNode,
  plan: {
    readonly log: PartitionLog
    readonly snapshots: SnapshotFiles
    readonly image: MetadataImage
    readonly next: { readonly epoch: Epoch; readonly endOffset: Offset }
  },
): Promise<void> {
  const { log, snapshots, image, next } = plan
  const self = { nodeId, directoryId: directory.directoryId }
  const soleVoter = new VoterSet([{ ...self, endpoints: [endpoint] }])
  // As in an election, the epoch is persisted before any record of that epoch is written.
  await election.save({ epoch: next.epoch })
  const writer = await snapshots.write(next)
  const state = { ...image, offset: next.endOffset, epoch: next.epoch }
  for (const bytes of encodeSnapshot({ image: state, voters: soleVoter }))
    await writer.append(bytes)
  // This commits the recovery: at the next start, the newest snapshot replaces a log that ends before it.
  await writer.finish()
  await log.restartAt(next.endOffset)
  const change = { leaderId: nodeId, voters: [self], grantingVoters: [self] }
  const record = encodeControlRecord({ type: 'leader-change', ...change }, ports.clock.wallMs())
  const position = { baseOffset: next.endOffset, leaderEpoch: next.epoch, isControl: true }
  await log.append(encodeBatch({ records: [record], ...position }))
}

/**
 * Returns the brokers of these nodes, including additional broker processes. With `mustExist`, throws for an unknown
 * node.
 */
function brokersOn(
  image: MetadataImage,
  nodeIds: readonly number[],
  mustExist: boolean,
): readonly NodeId[] {
  const brokers = [...image.brokers.values()].toSorted((left, right) => left.id - right.id)
  const unknown = nodeIds.find((id) => !brokers.some((broker) => broker.id === id))
  if (mustExist && unknown !== undefined) {
    const message = `Broker ${unknown} is not registered. The brokers are ${brokers.map(({ id }) => id).join(', ')}.`
    throw new StartFailure('INVALID_CONFIG', message)
  }
  return brokers
    .filter((broker) => nodeIds.includes(broker.id) || nodeIds.includes(hostIdOf(broker)))
    .map(({ id }) => id)
}

/** The IDs of this node's log directories that can still be read. */
async function ownDirectoryIds({
  ports,
  settings,
}: RecoverQuorumOptions): Promise<ReadonlySet<DirectoryId | undefined>> {
  const ids = new Set<DirectoryId>()
  for (const path of pathsOf(settings).data) {
    try {
      ids.add((await checkDirectory(ports.files, path, {})).directoryId)
    } catch (cause) {
      if (!(cause instanceof StartFailure)) throw cause
    }
  }
  return ids
}

/** Returns this controller's advertised address. */
function controllerEndpoint(settings: Settings): Endpoint {
  if (!rolesOf(settings).includes('controller')) {
    const message =
      'This node does not have the controller role: add it to process.roles, with a listener from controller.listener.names.'
    throw new StartFailure('INVALID_CONFIG', message)
  }
  const planned = planListeners(settings).filter(({ role }) => role === 'controller')
  const [first] = settings['controller.listener.names'].flatMap(
    (name) => planned.find(({ endpoint }) => endpoint.listener === name) ?? [],
  )
  const { advertised, endpoint } = first ?? {}
  const known = advertised ?? endpoint
  if (known === undefined || known.port === 0) {
    const message =
      'The controller listener needs a fixed port, because it is advertised to other nodes.'
    throw new StartFailure('INVALID_CONFIG', message)
  }
  return known
}

interface RestoreMetadataOptions {
  readonly ports: StoppedNodePorts
  /** The node's metadata directory. */
  readonly path: string
  readonly settings: Settings
  /** Sends the request to the running cluster. */
  readonly send: (request: RestoreMetadataRequest) => Promise<RestoreMetadataResponse>
  /** Decides whether to restore these changes. Nothing has been changed when it is called. */
  readonly confirm: (changes: RestoreMetadataResponse) => Promise<boolean>
}

interface RestoredMetadata extends RestoreMetadataResponse {
  readonly nodeId: NodeId
  /** False if the caller did not confirm. */
  readonly isRestored: boolean
}

/**
 * Returns the committed metadata that the quorum lost to the cluster, from a node that stopped for that reason. The
 * controller merges it (`cluster/controller/core/lost-metadata`). Only then is the node allowed to follow the quorum's
 * log, so an interrupted run can be repeated.
 *
 * Throws `StartFailure`, or what `send` throws.
 */
export async function restoreMetadata(options: RestoreMetadataOptions): Promise<RestoredMetadata> {
  const { ports, path, send } = options
  return withMetadataDirectory(options, async (directory, { clusterId, nodeId }) => {
    const file = quorumCheckpointFile(ports, path)
    const { forkedAt, generations = [] } = (await file.load()) ?? {}
    const log = directory.find(metadataTopicId, metadataPartition)
    if (log === undefined || forkedAt === undefined) {
      const message = `${path} has no metadata that the quorum is known to lack. Start node ${nodeId}: it stops and names this command if it has any.`
      throw new StartFailure('INVALID_CONFIG', message)
    }
    const snapshots = await SnapshotFiles.open(ports, path)
    const ownEnd = log.epochs().endOffsetFor(forkedAt.epoch, log.endOffset())
    const forkOffset = offset(Math.min(forkedAt.endOffset, ownEnd?.endOffset ?? 0))
    const request = {
      clusterId,
      common: encoded(await stateAt(log, snapshots, forkOffset)),
      intact: encoded(await stateAt(log, snapshots, log.endOffset())),
    }
    const planned = await send({ ...request, validateOnly: true })
    if (!(await options.confirm(planned))) return { ...planned, nodeId, isRestored: false }
    const result = await send({ ...request, validateOnly: false })
    // The leader makes the node truncate its log, but a snapshot cannot be truncated.
    await snapshots.deleteAfter(forkOffset)
    if (!(await file.save({ generations }))) {
      const message = `The cluster has the metadata, but ${path} cannot be written. Repair the disk, and run the command again.`
      throw new StartFailure('STORAGE_FAILED', message)
    }
    return { ...result, nodeId, isRestored: true }
  })
}

/** Undefined if the node has deleted the records that lead to that state. */
async function stateAt(
  log: PartitionLog,
  snapshots: SnapshotFiles,
  endOffset: Offset,
): Promise<MetadataImage | undefined> {
  const id = (await snapshots.list()).findLast((one) => one.endOffset <= endOffset)
  if ((id?.endOffset ?? 0) < log.startOffset()) return undefined
  return imageAt(log, id && (await snapshots.read(id)).image, endOffset)
}

function encoded(image: MetadataImage | undefined): readonly Uint8Array[] {
  return image === undefined ? [] : Array.from(imageRecords(image), encodeRecord)
}

type StoppedNodePorts = Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>

/** Opens the metadata directory of a stopped node. Throws `StartFailure`, also if the node is running. */
async function withMetadataDirectory<T>(
  options: { readonly ports: StoppedNodePorts; readonly path: string; readonly settings: Settings },
  use: (directory: LogDirectory, marker: Awaited<ReturnType<typeof checkDirectory>>) => Promise<T>,
): Promise<T> {
  const { ports, path, settings } = options
  const marker = await checkDirectory(ports.files, path, {})
  return faultsAsFailures(path, async () => {
    const directory = await LogDirectory.open({
      ports,
      path,
      clusterId: marker.clusterId,
      nodeId: marker.nodeId,
      settings: metadataStorageSettings(settings),
      markEachGroup: true,
    })
    try {
      return await use(directory, marker)
    } finally {
      const fault = await directory.close()
      if (fault !== undefined) throw fault
    }
  })
}

/** Replays the log from a snapshot up to `endOffset`, including records that are not known to be committed. */
async function imageAt(
  log: PartitionLog,
  snapshot: MetadataImage | undefined,
  endOffset: Offset,
): Promise<MetadataImage> {
  const committed = new CommittedLog(log)
  committed.resumeFrom(snapshot)
  committed.advance(endOffset)
  const images = new MetadataPublisher()
  const isDone = new AbortController()
  const loading = loadMetadata(committed, images, isDone.signal)
  const loaded = images.published.until(() => images.current().offset >= endOffset)
  await Promise.race([loading, loaded])
  isDone.abort()
  await loading
  return images.current()
}
