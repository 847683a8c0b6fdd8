/** Creates the writer that gives an application's records their processing guarantee. */
import { producerDefaults } from '../../../../config/client-defaults.ts'
import { type WriteGuard } from '../../../../client/producer/produce-sender.ts'
import { Producer } from '../../../../client/producer/producer.ts'
import { type StreamsClient, type StreamsOptions } from '../streams-options.ts'
import { AtLeastOnceWriter } from './at-least-once-writer.ts'
import { TransactionalWriter } from './transactional-writer.ts'

/** Records linger for up to 50 ms while a request is in flight. With 5 ms, the brokers do a third more work. */
const lingerMs = 50
/**
 * The coordinator aborts the transaction of an unresponsive process after this long. Until then, the new owner of its
 * tasks waits.
 */
const transactionTimeoutMsMin = 10_000

export function createWriter(
  {
    client,
    options,
  }: { readonly client: StreamsClient; readonly options: Required<StreamsOptions> },
  transactionalId: string,
  guard: WriteGuard,
): AtLeastOnceWriter | TransactionalWriter {
  if (options.guarantee !== 'exactly-once')
    return new AtLeastOnceWriter(
      () => new Producer(client.connection(), { ...producerDefaults, lingerMs }, { guard }),
    )
  const transactionTimeoutMs = Math.max(transactionTimeoutMsMin, 3 * options.commitIntervalMs)
  return new TransactionalWriter(() =>
    client.producer({ lingerMs, transactionalId, transactionTimeoutMs }),
  )
}
