/** The features that add to a `Client`. `exports.ts` lists the names that they add to the package. */
import { type SdkFeature } from '../app/sdk/sdk-feature.ts'
import { mirrors } from './mirrors/sdk.ts'
import { queues } from './queues/sdk.ts'
import { schemas } from './schemas/sdk.ts'
import { streams } from './streams/sdk.ts'
import { tables } from './tables/sdk.ts'

// The package's declarations must reach the files that merge members into `Client` and `Admin`.
export type {} from './mirrors/sdk.ts'
export type {} from './queues/sdk.ts'
export type {} from './schemas/sdk.ts'
export type {} from './tables/sdk.ts'

/** @internal */
export const sdkFeatures: readonly SdkFeature[] = [
  // In alphabetical order.
  mirrors,
  queues,
  schemas,
  streams,
  tables,
]
