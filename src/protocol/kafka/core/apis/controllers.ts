/**
 * DescribeCluster on a controller listener (KIP-919). Kafka's admin client sends it instead of Metadata when it is given
 * `bootstrap.controllers`, and then sends its requests to the active controller.
 */
import { clusterName } from '../../../core/security/acl.ts'
import { describeClusterApi } from '../schemas/cluster.ts'
import { authorizedOperations } from './authorized-operations.ts'
import { brokerFields } from './cluster.ts'
import { endpointTypes, rejectEndpointType } from './endpoint-type.ts'
import { errorFields, kafkaApi } from './plan.ts'

const cluster = { type: 'cluster', name: clusterName } as const

export const describeControllers = kafkaApi(describeClusterApi, {
  needs: ['metadata'],
  plan: (request, { topics, version }) => ({
    operation: 'metadata',
    request: { topics: 'none' },
    next: (outcome) => {
      const none = { clusterId: '', brokers: [] }
      if (!outcome.ok) return { response: { ...errorFields(outcome), ...none } }
      // As in Kafka, only administrators may learn the controllers' addresses.
      const denial = topics.rejectionTo?.('alter', cluster)
      if (denial !== undefined) topics.onDenied?.(denial)
      const error =
        denial === undefined
          ? rejectEndpointType(request.endpointType, 'controller', version)
          : errorFields(denial)
      if (error !== undefined) return { response: { ...error, ...none } }
      const { clusterId, controllerId = -1, brokers } = outcome.value
      return {
        response: {
          errorCode: 0,
          endpointType: endpointTypes.controller,
          clusterId,
          controllerId,
          brokers: brokers.map((controller) => {
            const { nodeId: brokerId, ...fields } = brokerFields(controller)
            return { brokerId, ...fields, isFenced: false }
          }),
          ...(request.includeClusterAuthorizedOperations && {
            clusterAuthorizedOperations: authorizedOperations(topics, cluster),
          }),
        },
      }
    },
  }),
})
