/** Handles another broker's probe, from memory only. */
import {
  type ProbeBrokerRequest,
  type ProbeBrokerResponse,
  probePaddingBytesMax,
} from '../../../protocol/core/api/demotion.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { replicationProgressOf } from '../../replication/demoted-replicas.ts'

export function probeBroker(
  deps: BrokerDeps,
  { brokerId, paddingBytes, deletion, partitions = [] }: ProbeBrokerRequest,
): Outcome<ProbeBrokerResponse> {
  if (deletion !== undefined) deps.deletions.add(deletion.topics, deletion.offset)
  const image = deps.metadata.current()
  const sender = image.brokers.get(brokerId)
  const { epoch, leaderEndpoint } = deps.leadership()
  const progress = partitions.flatMap((id) => replicationProgressOf(deps.partitions.find(id)) ?? [])
  const value = {
    metadataOffset: image.offset,
    isReplaced: sender?.demotion !== undefined || sender?.isFenced === true,
    controllerEpoch: epoch,
    ...(leaderEndpoint && { controller: leaderEndpoint }),
    padding: new Uint8Array(Math.min(paddingBytes, probePaddingBytesMax)),
    ...(progress.length > 0 && { progress }),
  }
  return { ok: true, value }
}
