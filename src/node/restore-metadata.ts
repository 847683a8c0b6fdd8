/**
 * Returns the committed metadata that the quorum lost to the cluster, from a node that stopped for that reason. The
 * controller merges it (`cluster/controller/core/lost-metadata`). Only then is the node allowed to follow the quorum's log, so
 * an interrupted run can be repeated.
 */
import { offset, type NodeId, type Offset } from '../base/id.ts'
import {
  type RestoreMetadataRequest,
  type RestoreMetadataResponse,
} from '../protocol/core/api/restore-metadata.ts'
import { type Settings } from '../config/settings.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { encodeRecord } from '../cluster/metadata/core/record-codec.ts'
import { imageRecords } from '../cluster/metadata/core/snapshot/image-records.ts'
import { metadataPartition, metadataTopicId } from '../cluster/raft/core/metadata-topic.ts'
import { quorumCheckpointFile } from '../cluster/raft/quorum-checkpointer.ts'
import { SnapshotFiles } from '../cluster/raft/snapshot-files.ts'
import { type PartitionLog } from '../log/storage/partition-log.ts'
import { StartFailure } from './start-failure.ts'
import { imageAt, type StoppedNodePorts, withMetadataDirectory } from './stopped-metadata.ts'

export interface RestoreMetadataOptions {
  readonly ports: StoppedNodePorts
  /** The node's metadata directory. */
  readonly path: string
  readonly settings: Settings
  /** Sends the request to the running cluster. */
  readonly send: (request: RestoreMetadataRequest) => Promise<RestoreMetadataResponse>
  /** Decides whether to restore these changes. Nothing has been changed when it is called. */
  readonly confirm: (changes: RestoreMetadataResponse) => Promise<boolean>
}

export interface RestoredMetadata extends RestoreMetadataResponse {
  readonly nodeId: NodeId
  /** False if the caller did not confirm. */
  readonly isRestored: boolean
}

/** Throws `StartFailure`, or what `send` throws. */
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
