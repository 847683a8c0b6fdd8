/** Stops a node that does not fit the cluster's `metadata.version`, which it learns only after it has started. */
import { explainUpgradeChoice, type SecurityGap } from '../config/security-policy.ts'
import { type Settings } from '../config/settings.ts'
import {
  metadataVersionFeature,
  metadataVersionMax,
  safeDefaultsLevel,
} from '../cluster/metadata/core/features.ts'
import { type MetadataPublisher } from '../cluster/raft/metadata-publisher.ts'
import { StartFailure } from './start-failure.ts'
import { type NodeFeature } from './node-feature.ts'

interface VersionWatch {
  readonly settings: Settings
  readonly features: readonly NodeFeature[]
  readonly isCaughtUp: () => boolean
  readonly signal: AbortSignal
}

/**
 * Throws `StartFailure` if the node must stop. Images from before the node has caught up are ignored, because the level
 * may have changed since.
 */
export async function watchMetadataVersion(
  images: MetadataPublisher,
  { settings, features, isCaughtUp, signal }: VersionWatch,
): Promise<void> {
  const level = (): number => images.current().features.get(metadataVersionFeature) ?? 0
  const isKnown = (): boolean => (level() > 0 || images.current().brokers.size > 0) && isCaughtUp()
  if (!(await images.published.until(isKnown, { signal }))) return
  const gaps = (): readonly SecurityGap[] =>
    features.flatMap(({ securityGaps }) => securityGaps?.(images.current()) ?? [])
  // A broker has caught up before it is unfenced, so it has not served a client yet.
  const choice = level() < safeDefaultsLevel ? explainUpgradeChoice(settings, gaps()) : undefined
  if (choice !== undefined) throw new StartFailure('INVALID_CONFIG', choice)
  // A broker is rejected when it registers. A controller does not register, and could be elected to process records
  // that it does not understand.
  if (!settings['process.roles'].includes('controller')) return
  if (!(await images.published.until(() => level() > metadataVersionMax, { signal }))) return
  throw new StartFailure(
    'INVALID_CONFIG',
    `The cluster is at ${metadataVersionFeature} ${level()}, but this release supports at most ${metadataVersionMax}: start the release that the other nodes run.`,
  )
}
