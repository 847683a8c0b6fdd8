/**
 * Formats a new node's directories before its first start, like `kafka-storage format`: the metadata directory of every
 * node, and the log directories of a broker. On an initial controller, it also writes the control records that name the
 * initial voters.
 */
import { type ClusterId, type DirectoryId, type NodeId } from '../base/id.ts'
import { uuidFromBytes, uuidToBytes } from '../base/uuid.ts'
import { type Endpoint } from '../protocol/core/api/endpoint.ts'
import { type Settings } from '../config/settings.ts'
import { metadataPartition, metadataTopicId } from '../cluster/raft/core/metadata-topic.ts'
import { type UserScramCredentialRecord } from '../cluster/metadata/core/records/security.ts'
import { type Ports } from '../ports/ports.ts'
import { formatMetadataLog } from '../cluster/raft/format-metadata-log.ts'
import { LogDirectory } from '../log/storage/log-directory.ts'
import { metadataPolicy, metadataStorageSettings } from '../log/storage/storage-settings.ts'
import { markerName } from '../log/storage/directory/marker.ts'
import { checkDirectory, faultsAsFailures, protectDirectories, pathsOf } from './directories.ts'
import { writeBootstrapRecords } from './bootstrap-records.ts'
import { rolesOf } from './listeners/listener-plan.ts'
import { StartFailure } from './start-failure.ts'

/** One voter of the initial quorum. */
export interface InitialController {
  readonly nodeId: NodeId
  /** The ID that `formatNode` assigns to this controller's metadata directory. */
  readonly directoryId: DirectoryId
  readonly endpoint: Endpoint
}

export interface FormatNodeOptions {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>
  readonly settings: Settings
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /**
   * Must be the same on every controller of a new cluster. It is empty for a controller that joins a running cluster,
   * which follows the quorum until it is added as a voter. Ignored without the controller role.
   */
  readonly initialControllers: readonly InitialController[]
  /** The initial users of a new cluster. They are written to the directory of every initial controller. */
  readonly firstUsers?: readonly UserScramCredentialRecord[]
  /**
   * Skips directories that are already formatted for this node, and formats the others. By default, a formatted
   * directory is an error.
   */
  readonly ignoreFormatted?: boolean
}

export interface FormattedDirectory {
  readonly path: string
  readonly directoryId: DirectoryId
}

/** The directories of a formatted node. */
export interface FormattedNode {
  readonly metadata: FormattedDirectory
  /** Empty without the broker role. */
  readonly data: readonly FormattedDirectory[]
}

/** Formats the directories. Never changes existing data. Throws `StartFailure`. */
export async function formatNode(options: FormatNodeOptions): Promise<FormattedNode> {
  const { ports, settings, clusterId, nodeId, initialControllers } = options
  const roles = rolesOf(settings)
  const paths = pathsOf(settings)
  const self = initialControllers.find((controller) => controller.nodeId === nodeId)
  const isController = roles.includes('controller')
  const data = roles.includes('broker') ? paths.data : []
  const existing = await findFormatted(options, [paths.metadata, ...data])
  const isInitialVoter =
    isController && initialControllers.length > 0 && !existing.has(paths.metadata)
  if (isInitialVoter && self === undefined) {
    const message = `Node ${nodeId} has the controller role but is not an initial controller.`
    throw new StartFailure('INVALID_CONFIG', message)
  }
  const nonCanonical = initialControllers.find(({ directoryId }) => !isCanonicalId(directoryId))
  if (nonCanonical !== undefined) {
    const message = `${nonCanonical.directoryId} is not a valid ID: its last character must be A, Q, g or w.`
    throw new StartFailure('INVALID_CONFIG', message)
  }
  const { files, stores, entropy } = ports
  const format = async (path: string, as?: DirectoryId): Promise<FormattedDirectory> => {
    const existingId = existing.get(path)
    if (existingId !== undefined) return { path, directoryId: existingId }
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
  await protectDirectories(files, settings)
  const metadata = await format(paths.metadata, isController ? self?.directoryId : undefined)
  if (isInitialVoter) await writeVoters(options, paths.metadata)
  const { firstUsers = [] } = options
  if (isInitialVoter && firstUsers.length > 0) {
    await faultsAsFailures(paths.metadata, async () =>
      writeBootstrapRecords(files, paths.metadata, firstUsers),
    )
  }
  const formatted: FormattedDirectory[] = []
  for (const path of data) formatted.push(await format(path))
  return { metadata, data: formatted }
}

/**
 * Checks all directories before anything is written. Returns the IDs of the directories to skip, by path. Throws if any
 * other directory is not empty.
 */
async function findFormatted(
  options: FormatNodeOptions,
  paths: readonly string[],
): Promise<ReadonlyMap<string, DirectoryId>> {
  const { files } = options.ports
  const { clusterId, nodeId } = options
  const existing = new Map<string, DirectoryId>()
  for (const path of paths) {
    if (options.ignoreFormatted === true && (await files.exists(`${path}/${markerName}`))) {
      const { directoryId } = await checkDirectory(files, path, { clusterId, nodeId })
      existing.set(path, directoryId)
    } else await faultsAsFailures(path, async () => LogDirectory.assertEmpty(files, path))
  }
  return existing
}

/**
 * The log stores IDs as 16 bytes. Only two bits of the last of the 22 characters are significant, and the other four
 * must be zero.
 */
function isCanonicalId(id: string): boolean {
  return uuidFromBytes(uuidToBytes(id)) === id
}

async function writeVoters(options: FormatNodeOptions, path: string): Promise<void> {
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
