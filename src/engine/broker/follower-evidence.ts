/**
 * Finds out whether a follower's process is gone, for the partitions led here: its fetch streams are silent
 * and two connections, 100 ms apart, are refused. Then it asks at once for an ISR without that follower,
 * since every acks=all produce waits for it. Silence alone is no evidence: a slow or cut-off follower leaves
 * the ISR after `replica.lag.time.max.ms`, or the controller fences it.
 */
import { type NodeId } from '../../base/id.ts'
import { type Ports } from '../ports/ports.ts'
import { sleep } from '../runtime/sleep.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type IsrChanges } from './isr-changes.ts'
import { type Peers } from './peers.ts'
import { type ReplicaSessions } from './replica-sessions.ts'

export interface FollowerEvidenceParts {
  readonly ports: Pick<Ports, 'clock' | 'telemetry' | 'transport'>
  readonly sessions: ReplicaSessions
  readonly partitions: Partitions
  readonly peers: Peers
  /** Asks the controller for ISRs without the follower. */
  readonly isr: IsrChanges
}

const silenceMs = 300
const lookIntervalMs = 150
/** A look at many partitions is followed by a longer pause: 1 s after 20 000. */
const lookCountPerMs = 20
const probeCount = 2
const probeGapMs = 100
const probeTimeoutMs = 100

/** Looks for such followers until `signal` aborts. */
export async function watchFollowers(
  parts: FollowerEvidenceParts,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = parts.ports
  for (let pauseMs = lookIntervalMs; !signal.aborted;) {
    await sleep(clock, pauseMs, signal)
    // A broker that is fenced is in no ISR, and may be silent for days: no partition is looked at for it.
    const active = parts.peers.ids().filter((id) => parts.peers.facts(id)?.isActive === true)
    const suspects = new Set(active.filter((id) => isSilent(parts, id)))
    const hosted = suspects.size === 0 ? [] : [...parts.partitions.all()]
    pauseMs = Math.max(lookIntervalMs, hosted.length / lookCountPerMs)
    for (const [id, partitions] of silentFollowers(hosted, suspects, clock.nowMs())) {
      const isGone = (await isRefused(parts, id, signal)) && isSilent(parts, id)
      if (isGone) suspect(parts, id, partitions)
    }
  }
}

function suspect(
  parts: FollowerEvidenceParts,
  id: NodeId,
  partitions: readonly HostedPartition[],
): void {
  const { telemetry } = parts.ports
  telemetry.log('warn', 'follower-gone', { brokerId: id, partitionCount: partitions.length })
  for (const hosted of partitions) {
    if (hosted.state.leader()?.suspect(id) === true) parts.isr.consider(hosted)
  }
}

/** Silent followers that are not suspected yet, with the partitions led here in whose ISRs they are. */
function silentFollowers(
  all: readonly HostedPartition[],
  suspects: ReadonlySet<NodeId>,
  nowMs: number,
): ReadonlyMap<NodeId, readonly HostedPartition[]> {
  const silent = new Map<NodeId, HostedPartition[]>()
  for (const hosted of all) {
    const leader = hosted.state.leader()
    if (leader === undefined) continue
    for (const id of leader.registration().isr) {
      const follower = leader.follower(id)
      if (!suspects.has(id) || follower === undefined || follower.isSuspect) continue
      if (nowMs - follower.fetchedAtMs < silenceMs) continue
      const partitions = silent.get(id) ?? []
      partitions.push(hosted)
      silent.set(id, partitions)
    }
  }
  return silent
}

function isSilent(parts: FollowerEvidenceParts, id: NodeId): boolean {
  const contact = parts.sessions.contact(id)
  if (contact === undefined) return true
  return !contact.isWaiting && parts.ports.clock.nowMs() - contact.seenAtMs >= silenceMs
}

async function isRefused(
  parts: FollowerEvidenceParts,
  id: NodeId,
  signal: AbortSignal,
): Promise<boolean> {
  const endpoint = parts.peers.endpoint(id)
  if (endpoint === undefined) return false
  const { transport, clock } = parts.ports
  for (let probe = 1; probe <= probeCount; probe++) {
    const result = await transport.probe(endpoint.host, endpoint.port, probeTimeoutMs)
    if (result !== 'refused') return false
    if (probe < probeCount) await sleep(clock, probeGapMs, signal)
  }
  return true
}
