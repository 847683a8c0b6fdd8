/** The JSON API's endpoints for Streams applications. */
import { changeEndpoint, emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'
import { list } from '../../protocol/http/core/json-schema.ts'
import { groupView } from '../../protocol/http/core/views.ts'

export const streamsEndpoints = {
  'GET /streams': plainEndpoint('Stream-processing applications', emptyObject, list(groupView)),
  'POST /streams/{application}/replay': changeEndpoint(
    'Makes a running application apply its late records, and correct its results',
    emptyObject,
  ),
}
