/**
 * Authorization guards for the share group APIs. Like a consumer, a member needs Read on the group and on its topics.
 */
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import {
  type Acknowledgement,
  type ShareFetchRequest,
  type SharePartitionFetched,
} from '../api/share-groups.ts'
import { type Access } from '../../../../cluster/access/core/authorizer.ts'
import {
  type Guard,
  needsGroup,
  splitPartitions,
  type TopicIdPartition,
} from '../../../../cluster/access/core/guards/guard.ts'
import { needsTopics } from '../../../../cluster/access/core/guards/log.ts'

const readGroup = needsGroup('read')
const readTopics = needsTopics<TopicIdPartition & { readonly error?: ItemError }>(
  'read',
  (topicPartition, error) => ({ ...topicPartition, error }),
)

export const shareFetch: Guard<'share-fetch'> = (access, given) => {
  const denial = readGroup(access, given)
  if (denial !== undefined) return denial
  const request = withoutDeniedReports(access, given)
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
  if (split === undefined)
    return request === given
      ? undefined
      : { request, complete: (response = { lockMs: 0, partitions: [] }) => response }
  return {
    request: { ...request, waitMsMax: 0, partitions: split.allowed },
    complete: (response) => ({
      lockMs: response?.lockMs ?? 0,
      partitions: split.merge(response?.partitions ?? []),
    }),
  }
}

/**
 * A report about a job of another topic needs Read on that topic. The acknowledgement itself still applies, because that
 * topic may just have been deleted.
 */
function withoutDeniedReports(access: Access, request: ShareFetchRequest): ShareFetchRequest {
  const isDenied = ({ report }: Acknowledgement): boolean =>
    report?.job !== undefined && access.denialByTopicId('read', report.job.topicId) !== undefined
  if (!request.partitions.some(({ acknowledgements }) => acknowledgements.some(isDenied)))
    return request
  const partitions = request.partitions.map((entry) => ({
    ...entry,
    acknowledgements: entry.acknowledgements.flatMap((ack) => {
      if (!isDenied(ack)) return ack
      const { report: _denied, ...rest } = ack
      // Without its report, a cancellation would count as a purge.
      return ack.type === 'discard' ? { ...rest, report: {} } : rest
    }),
  }))
  return { ...request, partitions }
}

/** Errors and results are as confidential as the records themselves. */
export const describeJobs: Guard<'describe-jobs'> = (access, request) =>
  needsGroup('describe')(access, request) ?? access.denialByTopicId('read', request.topicId)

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
