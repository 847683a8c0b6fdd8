/**
 * Recovers the metadata quorum from one surviving controller after a majority of the voters is permanently lost. The
 * node must be stopped. Its entire metadata log becomes the cluster's, and anything that the lost voters committed
 * beyond its end is lost. So the caller is shown where the log ends, and must confirm.
 */
import {
  type ClusterId,
  type DirectoryId,
  epoch,
  type Epoch,
  type NodeId,
  type Offset,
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
import { type LogDirectory } from '../log/storage/log-directory.ts'
import { type PartitionLog } from '../log/storage/partition-log.ts'
import { checkDirectory, pathsOf } from './directories.ts'
import { planListeners, rolesOf } from './listeners/listener-plan.ts'
import { StartFailure } from './start-failure.ts'
import { imageAt, type StoppedNodePorts, withMetadataDirectory } from './stopped-metadata.ts'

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
