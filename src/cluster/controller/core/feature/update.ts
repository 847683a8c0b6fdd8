/** Handles UpdateFeatures (KIP-584). All updates are applied or none, and only to levels that every node supports. */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type UpdateFeaturesRequest,
  type UpdateFeaturesResponse,
} from '../../../../protocol/core/api/features.ts'
import {
  describeFeatures,
  firstLevel,
  metadataVersionFeature,
  supportedFeatures,
} from '../../../metadata/core/features.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type SoftState } from '../soft-state.ts'
import { rejectUnsupportedLevel } from './node-support.ts'

export function decideUpdateFeatures(
  view: ClusterView,
  { updates, validateOnly }: UpdateFeaturesRequest,
  context: Pick<SoftState, 'controllers'>,
): Decision<UpdateFeaturesResponse> {
  const { image } = view
  const known = describeFeatures(image)
  const records: MetadataRecord[] = []
  for (const { name, level, mayLower } of updates) {
    const feature = supportedFeatures.find((each) => each.name === name)
    if (feature === undefined) {
      const names = known.map((each) => each.name).join(', ')
      return invalidRequest(
        `Unknown feature ${JSON.stringify(name.slice(0, 100))}. Known features: ${names}.`,
      )
    }
    const { min, max } = feature
    if (name === metadataVersionFeature && level < min)
      return invalidRequest(
        `${name} cannot be lower than ${min}, the oldest level that this release supports. Requested: ${level}.`,
      )
    if (level < min || level > max)
      return invalidRequest(
        `Unsupported level ${level} of ${name}. Supported levels: ${min} to ${max}.`,
      )
    const current = image.features.get(name) ?? firstLevel.min
    const unsupported =
      level === current ? undefined : rejectUnsupportedLevel(view, { name, level }, context)
    if (unsupported !== undefined) return unsupported
    if (level < current && !mayLower)
      return invalidRequest(
        `${name} is at level ${current}: only a downgrade can lower it to ${level}.`,
      )
    if (level !== current) records.push({ type: 'feature-level', name, level })
  }
  return decided(validateOnly ? [] : records, { changedCount: records.length })
}

function invalidRequest(message: string): Rejection {
  return reject('INVALID_REQUEST', message)
}
