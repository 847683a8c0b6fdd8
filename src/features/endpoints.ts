/** The endpoints that features add to the table in `protocol/http/core/endpoints.ts`. */
import { queueEndpoints } from './queues/endpoints.ts'
import { streamsEndpoints } from './streams/endpoints.ts'
import { schemaEndpoints } from './schemas/endpoints.ts'
import { tieredStorageEndpoints } from './tiered-storage/endpoints.ts'
import { tableEndpoints } from './tables/endpoints.ts'
import { mirrorEndpoints } from './mirrors/endpoints.ts'
import { connectorEndpoints } from './postgres/endpoints.ts'

export const featureEndpoints = {
  // The handlers are in the `web.ts` of each feature.
  ...queueEndpoints,
  ...streamsEndpoints,
  ...schemaEndpoints,
  ...tieredStorageEndpoints,
  ...tableEndpoints,
  ...mirrorEndpoints,
  ...connectorEndpoints,
}
