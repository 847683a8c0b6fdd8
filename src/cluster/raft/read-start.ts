/**
 * Reads the state that the Raft state machine starts with: this node's identity, its election state, its newest
 * snapshot and its log. `checkStart` verifies that this state is safe to join the quorum with.
 */
import { epoch, offset, type ClusterId, type DirectoryId, type NodeId } from '../../base/id.ts'
import { parseHostPort } from '../../base/listener-name.ts'
import { seededRandom } from '../../base/random.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type SnapshotId } from '../../protocol/core/api/quorum.ts'
import { type Settings } from '../../config/settings.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { type SnapshotContents } from '../metadata/core/snapshot/snapshot-codec.ts'
import { planStart, type RaftLog, type RaftStart } from './core/raft-start.ts'
import { type Raft } from './core/raft.ts'
import { voterSetAt } from './core/voter-set.ts'
import { type Entropy } from '../../ports/entropy.ts'
import { isShortage, StorageFault } from '../../ports/fault.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type ElectionStore } from '../../log/storage/election-store.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'
import { readVoterSets } from './fetched-range.ts'
import { type SnapshotFiles } from './snapshot-files.ts'
import { type EpochEnd } from '../../protocol/core/record/epoch-history.ts'

/** A node's identity in the quorum, and its storage. */
export interface QuorumMember {
  readonly ports: { readonly entropy: Entropy; readonly telemetry: Telemetry }
  readonly identity: {
    readonly clusterId: ClusterId
    readonly nodeId: NodeId
    readonly directoryId: DirectoryId
  }
  readonly log: PartitionLog
  readonly snapshots: SnapshotFiles
  readonly election: ElectionStore
  readonly settings: Settings
  /** The address of this node's controller listener. Undefined if the node does not have the controller role. */
  readonly controllerListener: Endpoint | undefined
  /** How far the log once reached, according to this node's log directories. */
  readonly knownEnd?: EpochEnd | undefined
}

export interface StartState {
  readonly raft: RaftStart
  /** The image in the newest snapshot, if there is one. */
  readonly image: MetadataImage | undefined
}

const retryMs = 50
const fetchBytesMax = 1024 * 1024

/** Reads the log and the election state. Called at process start, and again for each later incarnation. */
export async function readStart(options: QuorumMember): Promise<StartState> {
  const { identity, election, settings, controllerListener, ports } = options
  const { clusterId, nodeId, directoryId } = identity
  const saved = election.load()
  const { log, image } = await readLog(options)
  const raft = {
    clusterId,
    local: { nodeId, directoryId },
    ...(controllerListener && { localEndpoint: controllerListener }),
    listedAddresses: settings['controller.quorum.bootstrap.servers'].flatMap(
      (text) => parseHostPort(text) ?? [],
    ),
    ...(saved && { saved }),
    log,
    times: {
      fetchTimeoutMs: settings['controller.quorum.fetch.timeout.ms'],
      electionTimeoutMs: settings['controller.quorum.election.timeout.ms'],
      fetchWaitMsMax: settings['controller.quorum.fetch.max.wait.ms'],
      retryMs,
      fetchBytesMax,
    },
    random: seededRandom(ports.entropy.uuid()),
  }
  return { raft, image }
}

async function readLog(
  options: QuorumMember,
): Promise<{ readonly log: RaftLog; readonly image: MetadataImage | undefined }> {
  const { log, election, ports } = options
  const { sound: intact, newest } = await readNewest(options)
  const plan = planStart({
    startOffset: log.startOffset(),
    endOffset: log.endOffset(),
    epochs: log.epochs(),
    snapshots: intact,
  })
  const marked = log.markedEnd()
  if (plan.type === 'lost') {
    // Records that this node acknowledged are gone, so it must not vote until it has them again. The log on disk is
    // left untouched until the leader's state arrives.
    ports.telemetry.log('error', 'metadata-state-lost', { logStartOffset: log.startOffset() })
    if (isOnlyAddress(options)) {
      const message =
        'the metadata log has no intact snapshot, its first records are deleted, and ' +
        'controller.quorum.bootstrap.servers names no other controller that has them'
      throw new StorageFault('corrupt', message)
    }
    const mark = marked ?? { epoch: election.load()?.epoch ?? epoch(0), endOffset: log.endOffset() }
    const emptyLog = { endOffset: offset(0), epochs: [], voterSets: [], mark }
    return { log: emptyLog, image: undefined }
  }
  const mark = marked && { mark: marked }
  const voters = newest ? [voterSetAt(newest.id, newest.contents.voters)] : []
  const image = newest?.contents.image
  if (plan.type === 'superseded') {
    const { by } = plan
    await log.restartAt(by.endOffset)
    const bounds = { start: by, snapshots: [by], endOffset: by.endOffset }
    return { log: { ...bounds, epochs: [], voterSets: voters, ...mark }, image }
  }
  const later = await readVoterSets(log, newest?.id.endOffset ?? log.startOffset())
  return {
    log: {
      start: plan.start,
      snapshots: plan.snapshots,
      endOffset: log.endOffset(),
      epochs: log.epochs().entries(),
      voterSets: [...voters, ...later],
      ...mark,
    },
    image,
  }
}

/** Whether this node is the only bootstrap server, so that it has no other node to fetch lost state from. */
function isOnlyAddress({ settings, controllerListener: ownEndpoint }: QuorumMember): boolean {
  const servers = settings['controller.quorum.bootstrap.servers']
  return (
    ownEndpoint !== undefined &&
    servers.every((one) => one === `${ownEndpoint.host}:${ownEndpoint.port}`)
  )
}

/** Returns the newest intact snapshot, and the IDs of all that are not known to be corrupt. */
async function readNewest({ snapshots, ports }: QuorumMember): Promise<{
  readonly sound: readonly SnapshotId[]
  readonly newest: { readonly id: SnapshotId; readonly contents: SnapshotContents } | undefined
}> {
  const found = [...(await snapshots.list())]
  if (found.length > 0) await snapshots.syncNames()
  for (let id = found.at(-1); id !== undefined; id = found.at(-1)) {
    try {
      return { sound: found, newest: { id, contents: await snapshots.read(id) } }
    } catch (cause) {
      if (!(cause instanceof StorageFault) || isShortage(cause)) throw cause
      ports.telemetry.log('error', 'snapshot-corrupt', { cause })
      found.pop()
    }
  }
  return { sound: [], newest: undefined }
}

/**
 * Throws `StorageFault('corrupt')` if a controller has lost its election state, or if a sole voter has lost records
 * that it acknowledged.
 */
export function checkStart(
  { saved, log, local, localEndpoint, guard }: RaftStart,
  raft: Pick<Raft, 'status' | 'isBelowCommitMark'>,
  telemetry: Telemetry,
): void {
  const { nodeId } = local
  const { isVoter, voterCount } = raft.status()
  const isOnlyVoter = isVoter && voterCount === 1
  const isController = isVoter || localEndpoint !== undefined
  const end = {
    epoch: (log.epochs.at(-1) ?? log.start)?.epoch ?? epoch(0),
    endOffset: log.endOffset,
  }
  // An epoch is saved before any record of that epoch can arrive, so the file must have been lost. The node may have
  // voted, and could now vote again.
  const hasLostVote = saved === undefined && end.epoch > 0
  if (isController && !isOnlyVoter && hasLostVote) {
    const message =
      'the file election, which records the vote of this controller, is missing: it could vote twice in one epoch. ' +
      'Restore the file, or replace this controller as after a disk failure: sluice quorum remove-voter --help'
    throw new StorageFault('corrupt', message)
  }
  if (isVoter && (raft.isBelowCommitMark() || guard?.mayLead(end) === false)) {
    const what = 'the metadata log is shorter than what this node acknowledged'
    if (isOnlyVoter) {
      throw new StorageFault(
        'corrupt',
        `Node ${nodeId}: ${what}, and there is no other replica. If the metadata directory is an older copy, restore the current one. To continue without the later changes, see: sluice quorum recover --help`,
      )
    }
    telemetry.log('warn', 'metadata-log-incomplete', { nodeId })
  }
  if (localEndpoint !== undefined && !isVoter && voterCount > 0) {
    telemetry.log('warn', 'quorum-not-a-voter', { nodeId })
  }
}
