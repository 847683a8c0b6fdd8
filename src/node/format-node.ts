/**
 * Formats a new node's directories before its first start, like `kafka-storage format`: the metadata directory of every
 * node, and the log directories of a broker. On an initial controller, it also writes the control records that name the
 * initial voters.
 */
import {
  type ClusterId,
  type DirectoryId,
  type NodeId,
  type Epoch,
  epoch,
  offset,
} from '../base/id.ts'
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
import { rolesOf } from './listeners/listener-plan.ts'
import { StartFailure } from './start-failure.ts'
import { ByteReader, ByteWriter } from '../base/bytes.ts'
import { decodeRecord, encodeRecord } from '../cluster/metadata/core/record-codec.ts'
import { type MetadataRecord } from '../cluster/metadata/core/records/record.ts'
import { StorageFault, TransportFault } from '../ports/fault.ts'
import { type FileStore, writeAt } from '../ports/file-store.ts'
import { protocolVersions } from '../protocol/core/api/hello.ts'
import { type VoteResponse } from '../protocol/core/api/quorum.ts'
import { sleep } from '../runtime/sleep.ts'

const fileName = 'first-records'

const requestTimeoutMs = 2000
const retryMs = 250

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

/** The records are durable when this resolves. */
export async function writeBootstrapRecords(
  files: FileStore,
  directory: string,
  records: readonly MetadataRecord[],
): Promise<void> {
  const writer = new ByteWriter()
  for (const record of records) {
    const bytes = encodeRecord(record)
    writer.varint(bytes.length).bytes(bytes)
  }
  const file = await files.open(`${directory}/${fileName}`, { mode: 'create' })
  await writeAt(file, 0, [writer.finish()])
  await file.sync()
  await file.close()
  await files.syncDirectory(directory)
}

/**
 * Reads the bootstrap records of a new cluster, such as its first user (KIP-900, Kafka's `bootstrap.checkpoint`).
 * `sluice format` stores them in a file in the metadata directory, and the first active controller appends those from
 * its own directory to the log. Returns no records if the file does not exist.
 */
export async function readBootstrapRecords(
  files: FileStore,
  directory: string,
): Promise<readonly MetadataRecord[]> {
  const path = `${directory}/${fileName}`
  if (!(await files.exists(path))) return []
  const file = await files.open(path, { mode: 'read' })
  const reader = new ByteReader(await file.read(0, await file.size()))
  await file.close()
  const records: MetadataRecord[] = []
  while (reader.remaining > 0) {
    const decoded = decodeRecord(reader.bytes(reader.count(1)))
    if (!decoded.ok) throw new StorageFault('corrupt', `${path}: ${decoded.message}`)
    records.push(decoded.record)
  }
  return records
}

interface Question {
  readonly clusterId: ClusterId
  readonly self: InitialController
  readonly others: readonly InitialController[]
  /** How long to retry controllers that may be starting at the same time. */
  readonly waitMs: number
}

/**
 * Asks the other initial controllers whether a directory ID has already been a voter. An empty disk that took such an
 * ID would have forgotten its votes and the entries that it acknowledged.
 *
 * The question is a pre-vote, which changes nothing. Its response has the generations of all voters
 * (`cluster/raft/core/rollback-guard.ts`), and a voter that has never run has none. If no controller responds, the
 * cluster is taken to be new. The rollback guard then treats the empty disk like any older copy.
 */
export async function hasBeenVoter(
  ports: Pick<Ports, 'clock' | 'transport'>,
  question: Question,
): Promise<boolean> {
  const { clock } = ports
  const { self, waitMs } = question
  const deadlineMs = clock.nowMs() + waitMs
  let silent = question.others
  for (;;) {
    const responses = await Promise.all(silent.map(async (other) => ask(ports, question, other)))
    const generations = responses.flatMap((response) => response?.generations ?? [])
    if (generations.some((one) => one.directoryId === self.directoryId && one.generation > 0))
      return true
    silent = silent.filter((_, index) => responses[index] === undefined)
    if (silent.length === 0 || clock.nowMs() >= deadlineMs) return false
    await sleep(clock, retryMs)
  }
}

/** Returns undefined if the controller does not respond, or has moved to another epoch. */
async function ask(
  { transport }: Pick<Ports, 'transport'>,
  { clusterId, self }: Question,
  other: InitialController,
): Promise<VoteResponse | undefined> {
  const { min: protocolMin, max: protocolMax } = protocolVersions
  const hello = { clusterId, protocolMin, protocolMax, clientId: 'sluice-format', features: [] }
  const { host, port } = other.endpoint
  const channel = transport.connect({ host, port, role: 'broker', hello })
  const preVote = async (at: Epoch): Promise<VoteResponse | undefined> => {
    const request = {
      clusterId,
      candidate: { nodeId: self.nodeId, directoryId: self.directoryId },
      voter: { nodeId: other.nodeId, directoryId: other.directoryId },
      epoch: at,
      lastEpoch: epoch(0),
      lastOffset: offset(0),
      isPreVote: true,
    }
    const outcome = await channel.request('vote', request, { timeoutMs: requestTimeoutMs })
    return outcome.ok ? outcome.value : undefined
  }
  try {
    // A request from an older epoch gets only the current epoch in return.
    const first = await preVote(epoch(0))
    const response =
      first?.error === 'FENCED_LEADER_EPOCH' ? await preVote(first.leader.epoch) : first
    return response?.error === 'FENCED_LEADER_EPOCH' ? undefined : response
  } catch (cause) {
    if (cause instanceof TransportFault) return undefined
    throw cause
  } finally {
    await channel.close()
  }
}
