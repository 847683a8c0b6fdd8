/**
 * One instance of the word count application, run in a worker thread. It restarts the application after an SDK error.
 */
import { workerData } from 'node:worker_threads'
import { setTimeout as pause } from 'node:timers/promises'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
} from '../../../src/features/streams/sdk/index.ts'
import { SluiceError } from '../../../src/client/errors.ts'
import { type MemberConfig } from './member-pool.ts'
import { quietClient } from './quiet-client.ts'
import { wordCounts, wordsOf } from './word-count.ts'

const { clientOptions, group, topic: input, name } = workerData as MemberConfig
const builder = new StreamsBuilder()
builder
  .stream(topic(input, { value: serde.string }))
  .flatMapValues((value) => wordsOf(value))
  .groupBy((word) => word, { key: serde.string })
  .count({ store: 'counts' })
  .toStream()
  .mapValues((count, word) => `${word} ${count}`, { value: serde.string })
  .to(topic(wordCounts.name, { key: serde.string, value: serde.string }))
const topology = builder.build()
const client = quietClient(clientOptions, name)
for (;;) {
  const app = new StreamsApp(client, topology, {
    applicationId: group,
    guarantee: 'exactly-once',
    standbyReplicas: 1,
    commitIntervalMs: 500,
  })
  try {
    await app.start()
    await app.finished
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    await app.close().catch(() => undefined) // Rejects with the same error.
    await pause(1000)
  }
}
