/**
 * Keeps offset requests away from a topic whose deletion this broker has yet to apply. Kafka clients address topics by
 * name, so they would take its offsets for those of its successor.
 */
import { type TopicId } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome, reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type HandlerDeps } from './handler-deps.ts'
import { type BrokerDeps } from '../broker-deps.ts'

export async function fetchOffsets(
  deps: HandlerDeps,
  request: Apis['fetch-offsets']['request'],
  context: RequestContext,
): Promise<Outcome<Apis['fetch-offsets']['response']>> {
  const outcome = await deps.groups.handle('fetch-offsets', request, context)
  return outcome.ok ? (rejectIfDeleted(deps, outcome.value.partitions) ?? outcome) : outcome
}

/** The code makes clients look up the coordinator again, which may have moved from this broker. */
export function rejectIfDeleted(
  { metadata, deletions }: BrokerDeps,
  partitions: readonly { readonly topicId: TopicId }[],
): Rejection | undefined {
  const { topics } = metadata.current()
  for (const { topicId } of partitions)
    if (deletions.has(topics.get(topicId)?.name ?? ''))
      return reject(
        'COORDINATOR_NOT_AVAILABLE',
        'This broker has yet to apply a topic deletion: try again.',
      )
  return undefined
}
