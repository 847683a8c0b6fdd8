/** What an outbox in another feature may use of queues. It loads no broker code. */
export {
  type EncodedJob,
  jobEncoder,
  type OutboxJobOptions,
  type OutboxJobWriter,
} from '../client/jobs/outbox-jobs.ts'
