/**
 * One queue worker, run in a worker thread so that it can be killed without leaving the group. It reports the records
 * that it has processed.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { setTimeout as pause } from 'node:timers/promises'
import { SluiceError } from '../../../src/client/errors.ts'
import { type MemberEvent } from './group-checker.ts'
import { type MemberConfig } from './member-pool.ts'
import { quietClient } from './quiet-client.ts'

/** The first attempt fails for every offset that is a multiple of this number. */
const failingEvery = 50

const { clientOptions, group, topic, name } = workerData as MemberConfig
const queue = quietClient(clientOptions, name).queue(topic, { group })
for (;;) {
  try {
    await queue.run(
      ({ partition, offset }, { attempt }) => {
        if (attempt === 1 && offset % failingEvery === 0)
          throw new Error('injected failure of the first attempt')
        report({ type: 'handled', partition, from: offset, to: offset + 1, atMs: Date.now() })
      },
      // No record may be dead-lettered, no matter how often its workers are killed.
      { concurrency: 8, retry: { attempts: 1000, backoff: { initialMs: 100, maxMs: 1000 } } },
    )
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    report({ type: 'failed', member: name, why: cause.message, atMs: Date.now() })
    await pause(100)
  }
}

function report(event: MemberEvent): void {
  parentPort?.postMessage(event)
}
