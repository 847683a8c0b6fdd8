/** Opens and replays the metadata directory of a stopped node, for the commands that repair a quorum. */
import { type Offset } from '../base/id.ts'
import { type Settings } from '../config/settings.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { type Ports } from '../ports/ports.ts'
import { CommittedLog } from '../cluster/raft/committed-log.ts'
import { loadMetadata } from '../cluster/raft/metadata-loader.ts'
import { MetadataPublisher } from '../cluster/raft/metadata-publisher.ts'
import { LogDirectory } from '../log/storage/log-directory.ts'
import { type PartitionLog } from '../log/storage/partition-log.ts'
import { metadataStorageSettings } from '../log/storage/storage-settings.ts'
import { checkDirectory, faultsAsFailures } from './directories.ts'

export type StoppedNodePorts = Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>

/** Throws `StartFailure`, also if the node is running. */
export async function withMetadataDirectory<T>(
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
export async function imageAt(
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
