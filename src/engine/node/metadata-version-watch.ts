/**
 * Stops a controller whose release does not support the cluster's `metadata.version`. A broker is rejected when it
 * registers, but a controller does not register, and could be elected to process records that it does not understand.
 */
import { metadataVersionFeature, metadataVersionMax } from '../../core/metadata/features.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { StartFailure } from './start-failure.ts'

/**
 * Throws `StartFailure` once the level is too high. Images from before the node has caught up are ignored, because the
 * level may have been lowered since.
 */
export async function watchMetadataVersion(
  images: MetadataPublisher,
  { isCaughtUp, signal }: { readonly isCaughtUp: () => boolean; readonly signal: AbortSignal },
): Promise<void> {
  const level = (): number => images.current().features.get(metadataVersionFeature) ?? 0
  const isTooHigh = (): boolean => level() > metadataVersionMax && isCaughtUp()
  if (!(await images.published.until(isTooHigh, { signal }))) return
  throw new StartFailure(
    'INVALID_CONFIG',
    `The cluster is at ${metadataVersionFeature} ${level()}, but this release supports at most ${metadataVersionMax}: start the release that the other nodes run.`,
  )
}
