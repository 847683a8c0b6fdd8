/** InitProducerId, for idempotent and transactional producers. */
import { isRetriable } from '../../../core/api/error-code.ts'
import { initProducerIdApi } from '../schemas/transactions.ts'
import { producerErrorOf } from './coordinator-error.ts'
import { errorNumber, kafkaApi } from './plan.ts'

/** The first version whose clients understand PRODUCER_FENCED. */
const fencedFrom = 4

export const initProducerId = kafkaApi(initProducerIdApi, {
  needs: ['init-producer-id'],
  versions: '0-5',
  plan: ({ transactionalId, transactionTimeoutMs, producerId, producerEpoch }, { version }) => {
    if ((producerId === -1) !== (producerEpoch === -1))
      return { response: { errorCode: errorNumber('INVALID_REQUEST'), producerEpoch: -1 } }
    const current = producerId < 0 || producerEpoch < 0 ? undefined : { producerId, producerEpoch }
    return {
      operation: 'init-producer-id',
      request: {
        ...(current && { current }),
        ...(transactionalId !== null && { transactionalId, transactionTimeoutMs }),
      },
      next: (outcome) => {
        if (outcome.ok) return { response: { errorCode: 0, ...outcome.value } }
        const coordinatorError = producerErrorOf(outcome, version >= fencedFrom)
        // Without a transactional ID there is no coordinator to rediscover, so the error must make the client retry
        // this broker.
        const isLoading = transactionalId === null && isRetriable(outcome.code)
        const errorCode = isLoading ? errorNumber('COORDINATOR_LOAD_IN_PROGRESS') : coordinatorError
        return { response: { errorCode, producerEpoch: -1 } }
      },
    }
  },
})
