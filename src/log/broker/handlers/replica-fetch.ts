/**
 * Handles follower fetches. It checks that the connection belongs to the fetching broker and that its broker epoch is
 * not stale, then passes the request to the fetch session.
 */
import { reject, type Outcome } from '../../../protocol/core/api/error-code.ts'
import {
  type ReplicaFetchRequest,
  type ReplicaFetchResponse,
} from '../../../protocol/core/api/replica-fetch.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type PendingResponse } from '../../../ports/pending-response.ts'
import { type BrokerDeps } from '../broker-deps.ts'

export function replicaFetch(
  deps: BrokerDeps,
  request: ReplicaFetchRequest,
  context: RequestContext,
): Outcome<ReplicaFetchResponse> | PendingResponse<ReplicaFetchResponse> {
  const { replicaId, brokerEpoch } = request
  if (context.broker?.brokerId !== replicaId) {
    return reject('CLUSTER_AUTHORIZATION_FAILED', `the caller is not broker ${replicaId}`)
  }
  // An epoch above the registered one means that this image is behind. The follower can join the ISR once the image has
  // that epoch.
  const known = deps.peers.info(replicaId)
  if (known !== undefined && brokerEpoch < known.epoch) {
    return reject(
      'STALE_BROKER_EPOCH',
      `broker ${replicaId} has registered again with a newer epoch`,
    )
  }
  return deps.sessions.fetch(request, context)
}
