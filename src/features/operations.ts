/** The operations that features add to the table in `protocol/core/api/apis.ts`. */
import { queues } from './queues/operations.ts'
import { streams } from './streams/operations.ts'
import { schemas } from './schemas/operations.ts'
import { tieredStorage } from './tiered-storage/operations.ts'
import { tables } from './tables/operations.ts'
import { mirrors } from './mirrors/operations.ts'

export const featureOperations = {
  // Without a feature, its gRPC methods respond with UNIMPLEMENTED.
  ...queues,
  ...streams,
  ...schemas,
  ...tieredStorage,
  ...tables,
  ...mirrors,
}
