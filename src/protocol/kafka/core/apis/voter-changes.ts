/**
 * AddRaftVoter and RemoveRaftVoter (KIP-853), with which `kafka-metadata-quorum` changes the controllers. The listeners
 * in AddRaftVoter are not used, because the leader knows the advertised address of every controller that replicates its
 * log. The response is always sent after the change has committed.
 */
import { directoryId, nodeId } from '../../../../base/id.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { type DescribeQuorumResponse } from '../../../core/api/quorum.ts'
import { type Read } from '../schema.ts'
import { addRaftVoterApi, removeRaftVoterApi } from '../schemas/cluster.ts'
import { adminTimeout, errorFields, kafkaApi, type Step } from './plan.ts'

type Response = ReturnType<typeof errorFields>
type Request = Read<typeof removeRaftVoterApi.request> & { readonly timeoutMs?: number }
type Operation = 'add-voter' | 'remove-voter'

/** Kafka's DUPLICATE_VOTER and VOTER_NOT_FOUND. Sluice's own clients get INVALID_REQUEST for both. */
const duplicateVoter = 126
const voterNotFound = 127

export const addRaftVoter = kafkaApi(addRaftVoterApi, {
  needs: ['add-voter', 'describe-quorum', 'metadata'],
  plan: (request) =>
    request.listeners.length === 0
      ? failure({ code: 'INVALID_REQUEST', message: 'The new voter must have a listener.' })
      : checkCluster('add-voter', request),
})

export const removeRaftVoter = kafkaApi(removeRaftVoterApi, {
  needs: ['remove-voter', 'describe-quorum', 'metadata'],
  plan: (request) => checkCluster('remove-voter', request),
})

function checkCluster(operation: Operation, request: Request): Step<Response> {
  const { clusterId, voterId } = request
  if (voterId < 0)
    return failure({ code: 'INVALID_REQUEST', message: `${voterId} is not a valid node ID.` })
  if (clusterId === null) return change(operation, request)
  return {
    operation: 'metadata',
    request: { topics: 'none' },
    next: (outcome) => {
      if (!outcome.ok) return failure(outcome)
      if (outcome.value.clusterId === clusterId) return change(operation, request)
      const message = `This is cluster ${outcome.value.clusterId}, not ${clusterId.slice(0, 100)}.`
      return failure({ code: 'INCONSISTENT_CLUSTER_ID', message })
    },
  }
}

function change(operation: Operation, request: Request): Step<Response> {
  const { voterId, voterDirectoryId, timeoutMs = 0 } = request
  return {
    operation,
    request: { nodeId: nodeId(voterId), directoryId: directoryId(voterDirectoryId) },
    ...adminTimeout(timeoutMs),
    next: (outcome) => {
      if (outcome.ok) return { response: errorFields(undefined) }
      // Kafka reports a controller that has not caught up, or another change in progress, with this retriable error.
      if (outcome.code === 'OPERATION_NOT_ATTEMPTED')
        return failure({ code: 'REQUEST_TIMED_OUT', message: outcome.message })
      if (outcome.code !== 'INVALID_REQUEST') return failure(outcome)
      return {
        operation: 'describe-quorum',
        request: {},
        next: (quorum) => {
          const errorCode = quorum.ok ? voterErrorOf(operation, request, quorum.value) : undefined
          return {
            response: { ...errorFields(outcome), ...(errorCode !== undefined && { errorCode }) },
          }
        },
      }
    },
  }
}

/** Returns the error by which Kafka's clients recognize a change that is already in effect. */
function voterErrorOf(
  operation: Operation,
  { voterId, voterDirectoryId }: Request,
  { voters }: DescribeQuorumResponse,
): typeof duplicateVoter | typeof voterNotFound | undefined {
  const voter = voters.find((each) => each.nodeId === voterId)
  if (operation === 'add-voter') return voter === undefined ? undefined : duplicateVoter
  return voter?.directoryId === voterDirectoryId ? undefined : voterNotFound
}

function failure(error: ItemError): Step<Response> {
  return { response: errorFields(error) }
}
