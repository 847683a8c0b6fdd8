/** Handles DescribeFeatures: returns the cluster's feature levels from the latest image. */
import { reject, type Outcome } from '../../../../core/api/error-code.ts'
import { type DescribeFeaturesResponse } from '../../../../core/api/features.ts'
import { describeFeatures as describe } from '../../../../core/metadata/features.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { hasUpToDateImage } from '../not-hosted.ts'

export function describeFeatures(deps: BrokerDeps): Outcome<DescribeFeaturesResponse> {
  if (!hasUpToDateImage(deps))
    return reject('NOT_READY', `broker ${deps.identity.nodeId} is starting`)
  const image = deps.metadata.current()
  return { ok: true, value: { metadataOffset: image.offset, features: describe(image) } }
}
