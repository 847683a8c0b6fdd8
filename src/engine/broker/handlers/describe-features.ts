/** Handles DescribeFeatures: returns the cluster's feature levels from the latest image. */
import { refuse, type Outcome } from '../../../core/api/error-code.ts'
import { type DescribeFeaturesResponse } from '../../../core/api/features.ts'
import { describeFeatures as describe } from '../../../core/metadata/features.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { knowsPresent } from './not-hosted.ts'

export function describeFeatures(parts: BrokerParts): Outcome<DescribeFeaturesResponse> {
  if (!knowsPresent(parts))
    return refuse('NOT_READY', `broker ${parts.identity.nodeId} is starting`)
  const image = parts.metadata.current()
  return { ok: true, value: { metadataOffset: image.offset, features: describe(image) } }
}
