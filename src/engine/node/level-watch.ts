/**
 * Ends a controller that is older than its cluster's `metadata.version`. A broker is refused when it registers; a controller asks
 * nobody, and could be elected to decide about records that it does not understand.
 */
import { metadataVersionFeature, metadataVersionMax } from '../../core/metadata/features.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { StartFailure } from './start-failure.ts'

/** Throws `StartFailure` once the level is too high. Old images do not count: the level may have been lowered since. */
export async function watchLevel(
  images: MetadataPublisher,
  { isPresent, signal }: { readonly isPresent: () => boolean; readonly signal: AbortSignal },
): Promise<void> {
  const level = (): number => images.current().features.get(metadataVersionFeature) ?? 0
  const isTooHigh = (): boolean => level() > metadataVersionMax && isPresent()
  if (!(await images.published.until(isTooHigh, { signal }))) return
  throw new StartFailure(
    'INVALID_CONFIG',
    `The cluster is at ${metadataVersionFeature} ${level()}, but this release supports at most ${metadataVersionMax}: start the release that the other nodes run.`,
  )
}
