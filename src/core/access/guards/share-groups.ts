/**
 * Authorization guards for the share group APIs. Like a consumer, a member needs Read on the group and on its topics.
 */
import { type ItemError } from '../../api/error-code.ts'
import { type SharePartitionFetched } from '../../api/share-groups.ts'
import { type Guard, needsGroup, splitPartitions, type TopicIdPartition } from './guard.ts'
import { needsTopics } from './log.ts'

const readGroup = needsGroup('read')
const readTopics = needsTopics<TopicIdPartition & { readonly error?: ItemError }>(
  'read',
  (topicPartition, error) => ({ ...topicPartition, error }),
)

export const shareFetch: Guard<'share-fetch'> = (access, request) => {
  const denial = readGroup(access, request)
  if (denial !== undefined) return denial
  const split = splitPartitions(
    access,
    'read',
    request.partitions,
    (topicPartition, error): SharePartitionFetched => {
      return {
        ...topicPartition,
        error,
        acknowledgeError: error,
        lost: [],
        acquired: [],
        records: [],
      }
    },
  )
  if (split === undefined) return undefined
  return {
    request: { ...request, waitMsMax: 0, partitions: split.allowed },
    complete: (response) => ({
      lockMs: response?.lockMs ?? 0,
      partitions: split.merge(response?.partitions ?? []),
    }),
  }
}

export const describeShareOffsets: Guard<'describe-share-offsets'> = (access, request) =>
  needsGroup('describe')(access, request) ?? {
    request,
    complete: (response) => ({
      ...response,
      partitions: (response?.partitions ?? []).filter(
        ({ topicId }) => access.denialByTopicId('describe', topicId) === undefined,
      ),
    }),
  }

/** As for a consumer group, setting offsets requires Read on the group, and deleting them requires Delete. */
export const alterShareOffsets: Guard<'alter-share-offsets'> = (access, request) => {
  const operations = new Set(
    request.partitions.map(({ startOffset }) => (startOffset === undefined ? 'delete' : 'read')),
  )
  if (operations.size === 0) operations.add('read')
  const denials = Array.from(operations, (operation) => needsGroup(operation)(access, request))
  return denials.find((denial) => denial !== undefined) ?? readTopics(access, request)
}
