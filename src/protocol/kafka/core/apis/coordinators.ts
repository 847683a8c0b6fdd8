/** FindCoordinator: returns the ID and address of the broker that coordinates a group or a transactional ID. */
import { type ItemError } from '../../../core/api/error-code.ts'
import { type FindCoordinatorResponse } from '../../../core/api/consumer-groups.ts'
import { type MetadataResponse } from '../../../core/api/metadata.ts'
import { findCoordinatorApi } from '../schemas/groups.ts'
import { brokerFields } from './cluster.ts'
import { coordinatorErrorNumber } from './coordinator-error.ts'
import { errorFields, kafkaApi, topLevelErrorOf } from './plan.ts'

const types = ['group', 'transaction'] as const

export const findCoordinator = kafkaApi(findCoordinatorApi, {
  needs: ['find-coordinator', 'metadata'],
  plan: ({ key, keyType, coordinatorKeys }, { version }) => {
    const keys = version < 4 ? [key] : coordinatorKeys
    const type = types[keyType]
    const respond = (coordinators: readonly CoordinatorFields[]) => {
      const [first] = coordinators
      return { response: { ...(first ?? noCoordinator), coordinators } }
    }
    if (type === undefined) {
      const message = `the coordinator type must be 0 (group) or 1 (transaction), not ${keyType}`
      const error = errorFields({ code: 'INVALID_REQUEST', message })
      return respond(keys.map((each) => ({ key: each, ...noCoordinator, ...error })))
    }
    return {
      operation: 'find-coordinator',
      request: { type, keys },
      next: (found) => {
        const rejected = topLevelErrorOf(found)
        if (!found.ok)
          return respond(
            keys.map((each) => ({
              key: each,
              ...noCoordinator,
              ...coordinatorErrorFields(rejected),
            })),
          )
        return {
          operation: 'metadata',
          request: { topics: 'none' },
          next: (cluster) =>
            respond(
              found.value.coordinators.map((coordinator) =>
                fieldsOf(coordinator, cluster.ok ? cluster.value : undefined),
              ),
            ),
        }
      },
    }
  },
})

interface CoordinatorFields {
  readonly key: string
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

const noCoordinator = { nodeId: -1, host: '', port: -1, errorCode: 0, errorMessage: null }

function fieldsOf(
  { key, nodeId, error }: FindCoordinatorResponse['coordinators'][number],
  cluster: MetadataResponse | undefined,
): CoordinatorFields {
  const broker = cluster?.brokers.find(({ id }) => id === nodeId)
  if (broker === undefined) {
    const message = `the coordinator of ${key} is not known yet`
    const unknown = { code: 'COORDINATOR_NOT_AVAILABLE', message } as const
    return { key, ...noCoordinator, ...coordinatorErrorFields(error ?? unknown) }
  }
  const { host, port } = brokerFields(broker)
  return { key, nodeId: broker.id, host, port, ...coordinatorErrorFields(error) }
}

function coordinatorErrorFields(error: ItemError | undefined): ReturnType<typeof errorFields> {
  return { ...errorFields(error), errorCode: coordinatorErrorNumber(error?.code) }
}
