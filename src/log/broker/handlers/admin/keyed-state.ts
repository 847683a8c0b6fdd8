/**
 * Protects the state that more partitions would separate from its keys: the records of a compacted topic, and that of
 * features, such as the stores of a Streams application. The controller sees neither records nor groups, so the broker checks for `create-partitions`.
 */
import { partitionIndex, partitionKey } from '../../../../base/id.ts'
import {
  type CreatePartitionsRequest,
  type CreatePartitionsResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { topicConfig } from '../../../../config/effective-config.ts'
import { isCompacted } from '../../../../config/settings/topic-settings.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { fetchOffsetBounds } from '../../group-positions.ts'
import { type KeyedStateReason } from '../../broker-services.ts'

const concurrencyMax = 8

/** The advice that ends a reason. */
export const override = 'override this with the option force (--force)'

/** Rejects the topics that have such state, unless the request has `force`, and passes the others to `addPartitions`. */
export async function guardKeyedState(
  deps: BrokerDeps,
  request: CreatePartitionsRequest,
  addPartitions: (request: CreatePartitionsRequest) => Promise<Outcome<CreatePartitionsResponse>>,
): Promise<Outcome<CreatePartitionsResponse>> {
  if (request.force === true) return addPartitions(request)
  const reasons = await findKeyedState(deps, request.topics)
  if (reasons.size === 0) return addPartitions(request)
  const guarded = request.topics.filter(({ name }) => reasons.has(name))
  const allowed = request.topics.filter(({ name }) => !reasons.has(name))
  // An error that `force` would not overcome comes first.
  const checked = await addPartitions({ ...request, topics: guarded, validateOnly: true })
  if (!checked.ok) return checked
  const added = await addPartitions({ ...request, topics: allowed })
  if (!added.ok) return added
  const [ofGuarded, ofAllowed] = [checked.value.topics.values(), added.value.topics.values()]
  const topics = request.topics.map(({ name }): CreatePartitionsResponse['topics'][number] => {
    const message = reasons.get(name)
    if (message === undefined) return ofAllowed.next().value ?? { name }
    return { name, error: ofGuarded.next().value?.error ?? { code: 'POLICY_VIOLATION', message } }
  })
  return { ok: true, value: { ...added.value, topics } }
}

/** State that cannot be checked counts as present. The reasons name no group, which the caller may not be allowed to see. */
async function findKeyedState(
  deps: BrokerDeps,
  topics: CreatePartitionsRequest['topics'],
): Promise<ReadonlyMap<string, string>> {
  const others: KeyedStateReason[] = []
  for (const service of deps.services.all)
    if (service.findKeyedState !== undefined) others.push(await service.findKeyedState())
  const names = [...new Set(topics.map(({ name }) => name))]
  const found = await mapBounded(concurrencyMax, names, async (name) => {
    const reason = (await compactionReason(deps, name)) ?? others.flatMap((of) => of(name) ?? [])[0]
    return reason === undefined ? [] : [[name, reason] as const]
  })
  return new Map(found.flat())
}

async function compactionReason(deps: BrokerDeps, name: string): Promise<string | undefined> {
  const image = deps.metadata.current()
  const topicId = image.topicIds.get(name)
  if (topicId === undefined || !isCompacted(topicConfig(image, deps.nodeConfig, name)))
    return undefined
  const ids = (image.topics.get(topicId)?.partitions ?? []).map((_, index) => ({
    topicId,
    partition: partitionIndex(index),
  }))
  const [starts, ends] = await Promise.all([
    fetchOffsetBounds(deps, ids, 'earliest'),
    fetchOffsetBounds(deps, ids),
  ])
  const counts = ids
    .map(partitionKey)
    .map((key) => (ends.get(key) ?? NaN) - (starts.get(key) ?? NaN))
  if (counts.every((count) => count === 0)) return undefined
  const has = counts.some((count) => count > 0)
    ? 'has'
    : 'has an unavailable partition, which may have'
  return `The compacted topic ${name} ${has} records. More partitions move keys, so later values and tombstones would not replace the old values. Copy the records to a new topic with more partitions, or ${override}.`
}
