/**
 * Prepares the directories of a new node, once, before it first starts: the log directories of a broker and
 * the metadata directory of every node. On a controller the metadata log gets its first control records,
 * which name the initial voters.
 */
import { type ClusterId, type DirectoryId, type NodeId } from '../../base/id.ts'
import { uuidFromBytes, uuidToBytes } from '../../base/uuid.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type Settings } from '../../core/config/settings.ts'
import { metadataPartition, metadataTopicId } from '../../core/raft/metadata-topic.ts'
import { type UserScramCredentialRecord } from '../../core/metadata/records/security.ts'
import { type Ports } from '../ports/ports.ts'
import { formatMetadataLog } from '../quorum/format-metadata-log.ts'
import { LogDirectory } from '../storage/log-directory.ts'
import { metadataPolicy, metadataStorageSettings } from '../storage/storage-settings.ts'
import { markerName } from '../storage/directory/marker.ts'
import { checkDirectory, faultsAsFailures, pathsOf } from './directories.ts'
import { writeFirstRecords } from './first-records.ts'
import { rolesOf } from './listener-plan.ts'
import { StartFailure } from './start-failure.ts'

/** One voter of the first quorum. */
export interface InitialController {
  readonly nodeId: NodeId
  /** Id of the controller's metadata directory: its `formatNode` gives the directory this id. */
  readonly directoryId: DirectoryId
  readonly endpoint: Endpoint
}

export interface FormatNode {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>
  readonly settings: Settings
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /**
   * The same list on every controller of a new cluster. Empty for a controller that joins a cluster that runs:
   * it follows the quorum until it is made a voter. Ignored without the role controller.
   */
  readonly initialControllers: readonly InitialController[]
  /** The users with whom a new cluster begins. The directory of every initial controller gets them. */
  readonly firstUsers?: readonly UserScramCredentialRecord[]
  /** Leaves directories that are formatted for this node as they are, and formats the others. Default: refuses. */
  readonly ignoreFormatted?: boolean
}

export interface FormattedDirectory {
  readonly path: string
  readonly directoryId: DirectoryId
}

/** The directories of a formatted node. */
export interface FormattedNode {
  readonly metadata: FormattedDirectory
  /** Empty without the role broker. */
  readonly data: readonly FormattedDirectory[]
}

/** Formats the directories. Throws `StartFailure` and changes nothing that was there. */
export async function formatNode(options: FormatNode): Promise<FormattedNode> {
  const { ports, settings, clusterId, nodeId, initialControllers } = options
  const roles = rolesOf(settings)
  const paths = pathsOf(settings)
  const self = initialControllers.find((controller) => controller.nodeId === nodeId)
  const isController = roles.includes('controller')
  const data = roles.includes('broker') ? paths.data : []
  const kept = await keptDirectories(options, [paths.metadata, ...data])
  const isFirst = isController && initialControllers.length > 0 && !kept.has(paths.metadata)
  if (isFirst && self === undefined) {
    const message = `Node ${nodeId} has the controller role but is not an initial controller.`
    throw new StartFailure('INVALID_CONFIG', message)
  }
  const inexact = initialControllers.find(({ directoryId }) => !isExact(directoryId))
  if (inexact !== undefined) {
    const message = `${inexact.directoryId} is not a valid ID: its last character must be A, Q, g or w.`
    throw new StartFailure('INVALID_CONFIG', message)
  }
  const { files, stores, entropy } = ports
  const format = async (path: string, as?: DirectoryId): Promise<FormattedDirectory> => {
    const before = kept.get(path)
    if (before !== undefined) return { path, directoryId: before }
    const directoryId = await faultsAsFailures(path, async () =>
      LogDirectory.format({
        files,
        stores,
        entropy,
        path,
        clusterId,
        nodeId,
        ...(as !== undefined && { directoryId: as }),
      }),
    )
    return { path, directoryId }
  }
  const metadata = await format(paths.metadata, isController ? self?.directoryId : undefined)
  // Before the first users are written, and again afterwards for the files that LevelDB creates itself.
  await files.makePrivate?.(paths.metadata)
  if (isFirst) await writeVoters(options, paths.metadata)
  const { firstUsers = [] } = options
  if (isFirst && firstUsers.length > 0) {
    await faultsAsFailures(paths.metadata, async () =>
      writeFirstRecords(files, paths.metadata, firstUsers),
    )
  }
  await files.makePrivate?.(paths.metadata)
  const formatted: FormattedDirectory[] = []
  for (const path of data) formatted.push(await format(path))
  return { metadata, data: formatted }
}

/**
 * Looks at all directories before anything is written. Returns the ids of those that stay as they are, by
 * path; throws for one with other files in it.
 */
async function keptDirectories(
  options: FormatNode,
  paths: readonly string[],
): Promise<ReadonlyMap<string, DirectoryId>> {
  const { files } = options.ports
  const { clusterId, nodeId } = options
  const kept = new Map<string, DirectoryId>()
  for (const path of paths) {
    if (options.ignoreFormatted === true && (await files.exists(`${path}/${markerName}`))) {
      const { directoryId } = await checkDirectory(files, path, { clusterId, nodeId })
      kept.set(path, directoryId)
    } else await faultsAsFailures(path, async () => LogDirectory.assertEmpty(files, path))
  }
  return kept
}

/**
 * The log keeps ids as 16 bytes. Of the last of the 22 characters only two bits count; the other four must be
 * zero.
 */
function isExact(id: string): boolean {
  return uuidFromBytes(uuidToBytes(id)) === id
}

async function writeVoters(options: FormatNode, path: string): Promise<void> {
  const { ports, settings, clusterId, nodeId, initialControllers } = options
  await faultsAsFailures(path, async () => {
    const directory = await LogDirectory.open({
      ports,
      path,
      clusterId,
      nodeId,
      settings: metadataStorageSettings(settings),
      markEachGroup: true,
    })
    const log = await directory.createLog({
      topicId: metadataTopicId,
      partition: metadataPartition,
      policy: metadataPolicy(settings),
    })
    const voters = initialControllers.map(({ endpoint, ...key }) => ({
      ...key,
      endpoints: [endpoint],
    }))
    await formatMetadataLog(log, voters)
    const fault = await directory.close()
    if (fault !== undefined) throw fault
  })
}
