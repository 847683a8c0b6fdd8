/**
 * Builds the metadata image from a log directory without a running node. It copies the directory and replays the log
 * from the newest snapshot, including uncommitted records.
 */
import { partitionIndex } from '../../base/id.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { metadataTopicId } from '../../cluster/raft/core/metadata-topic.ts'
import { loadMetadata } from '../../cluster/raft/metadata-loader.ts'
import { MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'
import { withDirectoryCopy } from './directory-copy.ts'
import { readNewestSnapshot, readSnapshotFile } from './read-snapshots.ts'

const readBytesMax = 1_048_576

/** `path` may also be a snapshot file. Rejects if the directory has no metadata log. */
export async function readMetadataLog(path: string): Promise<MetadataImage> {
  const image = await readSnapshotFile(path)
  if (image !== undefined) return image
  return withDirectoryCopy(path, { kind: 'metadata' }, async (directory) => {
    const log = directory.find(metadataTopicId, partitionIndex(0))
    if (log === undefined)
      throw new Error(`${path} contains no metadata log: specify the directory of metadata.log.dir`)
    return replayLog(log, await readNewestSnapshot(log.directory().path))
  })
}

async function replayLog(
  log: PartitionLog,
  snapshot: MetadataImage | undefined,
): Promise<MetadataImage> {
  if (snapshot === undefined && log.startOffset() > 0) {
    throw new Error(
      'the snapshots of the metadata log are corrupt, and its first records are deleted',
    )
  }
  const publisher = new MetadataPublisher()
  if (snapshot !== undefined) publisher.publishSnapshot(snapshot)
  const abort = new AbortController()
  const source = {
    takeSnapshot: () => undefined,
    next: async (after: MetadataImage['offset']) => {
      if (after >= log.endOffset()) {
        abort.abort()
        return []
      }
      const { slices } = await log.read({ from: after, bytesMax: readBytesMax })
      return slices
    },
  }
  await loadMetadata(source, publisher, abort.signal)
  return publisher.current()
}
