/** Handles DescribeFeatures: returns the cluster's feature levels from the latest image. */
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type DescribeFeaturesResponse } from '../../../../protocol/core/api/features.ts'
import { describeFeatures as describe } from '../../../../cluster/metadata/core/features.ts'
import { type BrokerDeps } from '../../broker-deps.ts'

export function describeFeatures(
  deps: Pick<BrokerDeps, 'metadata'>,
): Outcome<DescribeFeaturesResponse> {
  const image = deps.metadata.current()
  return { ok: true, value: { metadataOffset: image.offset, features: describe(image) } }
}
