/** Reads the records of a topic for an admin call, without a group. */
import { remainingRecordsOptions } from '../../../../config/client-defaults.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline, withDeadline } from '../../../../client/cluster/deadline.ts'
import { type ConsumedRecord } from '../../../../client/consumer/consumed-record.ts'
import { Consumer, type SubscribeOptions } from '../../../../client/consumer/consumer.ts'

export interface TopicReadDeps {
  readonly cluster: ClusterView
  /** Returns the deadline for one request. */
  readonly deadline: () => Deadline
}

/** Reads a topic to its end. Rejects with `TIMED_OUT` if no record arrives within the request timeout. */
export async function* readTopic(
  { cluster, deadline }: TopicReadDeps,
  name: string,
  from: SubscribeOptions['from'] = 'earliest',
): AsyncGenerator<ConsumedRecord<Uint8Array, Uint8Array | undefined>> {
  const { clock } = cluster.ports
  const consumer = new Consumer(cluster, remainingRecordsOptions, 'inspect')
  const batches = consumer.batches(name, { from, until: 'end' })
  const why = (): unknown => cluster.waits.reason()
  try {
    for (;;) {
      const ending = { clock, what: `reading ${name}`, outcome: 'refused', why } as const
      const next = await withDeadline(batches.next(), deadline(), ending)
      if (next.done === true) return
      yield* next.value
    }
  } finally {
    await consumer.close()
  }
}
