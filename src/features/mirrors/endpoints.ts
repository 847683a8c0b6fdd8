/** The JSON API's endpoint for mirrors, with its response schema. */
import { emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'
import {
  described,
  integer,
  list,
  nullable,
  object,
  text,
  type Json,
} from '../../protocol/http/core/json-schema.ts'
const mirrorView = object({
  sourceId: described('The cluster ID of the source.', text),
  from: described('The bootstrap addresses of the source.', text),
  pattern: text,
  phase: described('running, ending or stopped.', text),
  notes: described('Conditions that need attention.', list(text)),
  topics: list(
    object({
      name: text,
      partitionCount: integer,
      state: described('stopped, waiting, behind, promoting, caught-up or promoted.', text),
      endOffset: described('Summed over all partitions.', nullable(integer)),
      lag: nullable(integer),
      openTransactionCount: nullable(integer),
    }),
  ),
})
export type MirrorView = Json<typeof mirrorView>

export const mirrorEndpoints = {
  'GET /mirrors': plainEndpoint(
    'Mirrors, with the state and lag of their topics',
    emptyObject,
    list(mirrorView),
  ),
}
