/**
 * Handles InitProducerId without a transactional ID. It always assigns a new producer ID and ignores the one in the
 * request, because the client's ownership of that ID cannot be verified.
 */
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import {
  shortLivedProducerIdMin,
  type InitProducerIdResponse,
} from '../../../protocol/core/api/producer-ids.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type BrokerDeps } from '../broker-deps.ts'

export async function initProducerId(
  deps: BrokerDeps,
  context: RequestContext,
): Promise<Outcome<InitProducerIdResponse>> {
  const taken = await deps.producerIds.take(context)
  if (!taken.ok) return taken
  const base = deps.clients.churnsProducers(context) ? shortLivedProducerIdMin : 0
  return { ok: true, value: { producerId: base + taken.value, producerEpoch: 0 } }
}
