/** What other features may use of queues on a broker. `core/index.ts` has the pure logic. */
export { QueueService } from './broker/queue-service.ts'
