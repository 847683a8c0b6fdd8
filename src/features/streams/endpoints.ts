/** The JSON API's endpoint for Streams applications. */
import { emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'
import { list } from '../../protocol/http/core/json-schema.ts'
import { groupView } from '../../protocol/http/core/views.ts'

export const streamsEndpoints = {
  'GET /streams': plainEndpoint('Stream-processing applications', emptyObject, list(groupView)),
}
