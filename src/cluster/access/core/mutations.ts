/**
 * Supports the controller mutation quota (KIP-599). Counts the partitions that a request creates or deletes, and
 * removes the topics that exceed the caller's quota from the request. The response gets an error for each removed
 * topic.
 */
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import { type NewTopic } from '../../../protocol/core/api/cluster-admin.ts'
import { type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type MetadataImage } from '../../metadata/core/image/image.ts'
import { type AllowedPart, splitAllowed } from '../../../protocol/core/api/guards.ts'

/** The metadata and the setting that the counts depend on. */
export interface MutationView {
  readonly image: Pick<MetadataImage, 'topics' | 'topicIds'>
  /** The default partition count of a new topic (`num.partitions`). */
  readonly partitionCount: () => number
}

/** The APIs that create or delete partitions. */
export type MutationName = 'create-topics' | 'create-partitions' | 'delete-topics'

export function isMutation(api: ApiName): api is MutationName {
  return api === 'create-topics' || api === 'create-partitions' || api === 'delete-topics'
}

/** The number of partitions that a request creates or deletes, by topic name. Empty for a `validateOnly` request. */
export function mutationsIn(
  view: MutationView,
  request: Apis[MutationName]['request'],
): ReadonlyMap<string, number> {
  if ('names' in request)
    return new Map(request.names.map((name) => [name, existingCount(view, name)]))
  if (request.validateOnly) return new Map()
  return new Map(request.topics.map((topic) => [topic.name, newCount(view, topic)]))
}

function newCount(
  view: MutationView,
  topic: Pick<NewTopic, 'name' | 'partitionCount' | 'assignments'>,
): number {
  const count = topic.partitionCount ?? topic.assignments?.length ?? view.partitionCount()
  return Math.max(0, count - existingCount(view, topic.name))
}

function existingCount({ image }: MutationView, name: string): number {
  const id = image.topicIds.get(name)
  return id === undefined ? 0 : (image.topics.get(id)?.partitions.length ?? 0)
}

/** Returns the request without the throttled topics, or undefined if no topic is throttled. */
export function withoutThrottled(
  request: Apis[MutationName]['request'],
  rejections: ReadonlyMap<string, Rejection>,
): AllowedPart<Apis[MutationName]['request'], Apis[MutationName]['response']> | undefined {
  if (rejections.size === 0) return undefined
  const names = 'names' in request ? request.names : request.topics.map(({ name }) => name)
  const split = splitAllowed(
    names,
    (name) => rejections.get(name),
    (name, error) => ({ name, error }),
  )
  if (split === undefined) return undefined
  const { allowed, merge } = split
  const part =
    'names' in request
      ? { ...request, names: allowed }
      : { ...request, topics: request.topics.filter(({ name }) => !rejections.has(name)) }
  return {
    ...(allowed.length > 0 && { request: part as Apis[MutationName]['request'] }),
    complete: (response) => ({ topics: merge(response?.topics ?? []) }),
  }
}
