/**
 * Detects crashed followers, so that the leader can shrink the ISR immediately instead of blocking every `acks=all`
 * produce. A follower counts as crashed if it has stopped fetching and refuses two connections 100 ms apart. Silence
 * alone is not enough: a slow or partitioned follower leaves the ISR after `replica.lag.time.max.ms`, or when the
 * controller fences it.
 */
import { type NodeId } from '../../base/id.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type AlterPartitionManager } from './alter-partition-manager.ts'
import { type Peers } from '../broker/peers.ts'
import { type ReplicaFetchSessions } from './replica-fetch-sessions.ts'

export interface CrashDetectorDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry' | 'transport'>
  readonly metadata: Pick<MetadataPublisher, 'published'>
  readonly sessions: ReplicaFetchSessions
  readonly partitions: Partitions
  readonly peers: Peers
  /** Proposes the ISR changes. */
  readonly isr: AlterPartitionManager
}

const silenceMs = 300
const checkIntervalMs = 150
/** The pause grows with the number of partitions scanned: 1 s for 20,000. */
const partitionsPerPauseMs = 20
const probeCount = 2
const probeGapMs = 100
const probeTimeoutMs = 100

/** Runs until `signal` aborts. It sets no timer while this broker has no partition or no active peer. */
export async function detectFollowerCrashes(
  deps: CrashDetectorDeps,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = deps.ports
  for (let pauseMs = checkIntervalMs; !signal.aborted;) {
    await deps.partitions.untilAny(signal)
    await deps.metadata.published.until(() => activePeers(deps).length > 0, { signal })
    await sleep(clock, pauseMs, signal)
    const suspects = new Set(activePeers(deps).filter((id) => isSilent(deps, id)))
    const hosted = suspects.size === 0 ? [] : [...deps.partitions.all()]
    pauseMs = Math.max(checkIntervalMs, hosted.length / partitionsPerPauseMs)
    for (const [id, partitions] of unresponsiveFollowers(hosted, suspects, clock.nowMs())) {
      const hasCrashed = (await refusesConnections(deps, id, signal)) && isSilent(deps, id)
      if (hasCrashed) suspect(deps, id, partitions)
    }
  }
}

/** A fenced broker is in no ISR and may be down for days, so it must not trigger a partition scan. */
function activePeers({ peers }: CrashDetectorDeps): readonly NodeId[] {
  return peers.ids().filter((id) => peers.info(id)?.isActive === true)
}

function suspect(
  deps: CrashDetectorDeps,
  id: NodeId,
  partitions: readonly HostedPartition[],
): void {
  const { telemetry } = deps.ports
  telemetry.log('warn', 'follower-crash-detected', {
    brokerId: id,
    partitionCount: partitions.length,
  })
  for (const hosted of partitions) {
    if (hosted.state.leader()?.suspect(id) === true) deps.isr.maybeUpdateIsr(hosted)
  }
}

/** Maps each unresponsive follower to the locally led partitions in which it is an ISR member and not yet suspected. */
function unresponsiveFollowers(
  all: readonly HostedPartition[],
  suspects: ReadonlySet<NodeId>,
  nowMs: number,
): ReadonlyMap<NodeId, readonly HostedPartition[]> {
  const unresponsive = new Map<NodeId, HostedPartition[]>()
  for (const hosted of all) {
    const leader = hosted.state.leader()
    if (leader === undefined) continue
    for (const id of leader.registration().isr) {
      const follower = leader.follower(id)
      if (!suspects.has(id) || follower === undefined || follower.isSuspect) continue
      if (nowMs - follower.fetchedAtMs < silenceMs) continue
      unresponsive.getOrInsert(id, []).push(hosted)
    }
  }
  return unresponsive
}

function isSilent(deps: CrashDetectorDeps, id: NodeId): boolean {
  return !deps.sessions.hasContact(id, silenceMs)
}

async function refusesConnections(
  deps: CrashDetectorDeps,
  id: NodeId,
  signal: AbortSignal,
): Promise<boolean> {
  const endpoint = deps.peers.endpoint(id)
  if (endpoint === undefined) return false
  const { transport, clock } = deps.ports
  for (let probe = 1; probe <= probeCount; probe++) {
    const result = await transport.probe(endpoint.host, endpoint.port, probeTimeoutMs)
    if (result !== 'refused') return false
    if (probe < probeCount) await sleep(clock, probeGapMs, signal)
  }
  return true
}
