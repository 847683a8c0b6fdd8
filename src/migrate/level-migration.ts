/**
 * Brings a cluster that an old release created to the lowest `metadata.version` of this build. Every node runs it, and the
 * quorum leader appends the one record that it takes. The controller does not become active before that record is
 * committed, so until then no broker registers and nothing else is written.
 */
import { type Epoch, type NodeId } from '../base/id.ts'
import { metadataVersionMin } from '../cluster/metadata/core/features.ts'
import { encodeRecord } from '../cluster/metadata/core/record-codec.ts'
import { type MetadataRecord } from '../cluster/metadata/core/records/record.ts'
import { type Ports } from '../ports/ports.ts'
import { type MetadataPublisher } from '../cluster/raft/metadata-publisher.ts'
import { type Quorum } from '../cluster/raft/raft-driver.ts'
import {
  decideAsFollower,
  decideAsLeader,
  explainOlderNodes,
  type LevelStep,
  oldLevelOf,
  silenceMsMax,
} from './core/old-level.ts'

export interface MigrationDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly nodeId: NodeId
  readonly quorum: Pick<Quorum, 'leadership' | 'activeSince' | 'replicas' | 'propose' | 'resign'>
  readonly metadata: Pick<MetadataPublisher, 'current' | 'published'>
}

/** A fetch notifies nobody, so the leader polls. */
const pollMs = 100
/** Nodes that start together need no explanation. */
const logWaitAfterMs = 2000

/**
 * Resolves with a message if this node must stop because it has met an older one, and otherwise when `signal` aborts. It
 * does not end at the first supported level, because a later record of the log may lower it again.
 */
export async function migrateLevel(
  deps: MigrationDeps,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { metadata, ports, quorum } = deps
  const isOld = (): boolean => oldLevelOf(metadata.current()) !== undefined
  while ((await metadata.published.until(isOld, { signal })) && !signal.aborted) {
    const message = await migrateInEpoch(deps, quorum.leadership().epoch, signal)
    if (message !== undefined) return message
    await metadata.published.wait({ signal, timeout: { clock: ports.clock, ms: pollMs } })
  }
  return undefined
}

/**
 * Explains why the active controller has rejected this broker's levels, if the reason is that it runs an older release.
 * A controller of this release is never active below `metadataVersionMin`.
 */
export async function explainRejectedLevels(
  deps: MigrationDeps,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { metadata, ports, quorum } = deps
  const { epoch, leaderId } = quorum.leadership()
  const timeout = { clock: ports.clock, ms: silenceMsMax }
  await metadata.published.until(() => metadata.current().epoch >= epoch, { signal, timeout })
  const level = oldLevelOf(metadata.current())
  if (level === undefined || leaderId === undefined) return undefined
  return explainOlderNodes(level, [leaderId])
}

/** Runs while the level is too low and the image is of this epoch. An earlier image may predate the raise. */
async function migrateInEpoch(
  deps: MigrationDeps,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { metadata, quorum } = deps
  const { clock, telemetry } = deps.ports
  const startedAtMs = clock.nowMs()
  let hasLogged = false
  while (!signal.aborted && quorum.leadership().epoch === epoch) {
    const level = oldLevelOf(metadata.current())
    if (level === undefined || metadata.current().epoch !== epoch) return undefined
    const waitedMs = clock.nowMs() - startedAtMs
    const step = nextStep(deps, level, waitedMs)
    if (step === undefined) return undefined
    if (step.type === 'stop') return step.message
    if (step.type === 'raise') {
      if (await append(deps, epoch, step.record, signal))
        telemetry.log('info', 'metadata-version-raised', { from: level, to: metadataVersionMin })
      return undefined
    }
    if (!hasLogged && waitedMs >= logWaitAfterMs) {
      telemetry.log('info', 'migration-waiting', { metadataVersion: level, nodeIds: step.nodeIds })
      hasLogged = true
    }
    await metadata.published.wait({ signal, timeout: { clock, ms: pollMs } })
  }
  return undefined
}

/** Returns undefined while the quorum has no working leader. */
function nextStep(
  { nodeId, quorum, metadata }: MigrationDeps,
  level: number,
  waitedMs: number,
): LevelStep | undefined {
  const { leaderId, isSilent } = quorum.leadership()
  if (leaderId === undefined || isSilent === true) return undefined
  if (leaderId !== nodeId) return decideAsFollower(level, leaderId, waitedMs)
  const image = metadata.current()
  const since = quorum.activeSince()
  const replicas = quorum.replicas()
  if (since === undefined || image.offset < since.offset || replicas === undefined) return undefined
  return decideAsLeader({ nodeId, image, level, replicas, waitedMs })
}

/** Returns true once the image has the record, so that it is never appended again behind the controller's records. */
async function append(
  { quorum, metadata }: MigrationDeps,
  epoch: Epoch,
  record: MetadataRecord,
  signal: AbortSignal,
): Promise<boolean> {
  const proposed = quorum.propose({ epoch, records: [encodeRecord(record)] })
  if (proposed === undefined) return false
  if (await proposed.committed) {
    const isApplied = (): boolean => metadata.current().offset > proposed.baseOffset
    return await metadata.published.until(isApplied, { signal })
  }
  // The outcome is unknown. The next leader finds out from its log.
  if (quorum.activeSince()?.epoch === epoch) await quorum.resign()
  return false
}
