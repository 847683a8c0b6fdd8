/**
 * A workload of queue workers in a new share group. Each has a separate client and does no work per record.
 * kafka/ShareWorkers.java runs the same loop.
 */
import { Client } from '../../../src/app/sdk/index.ts'
import { type LoadResult, type LoadSpec, type Work } from './spec.ts'
import { Window } from './window.ts'

type QueueWork = Extract<Work, { type: 'queue' }>

/** Measures the last two thirds of the records. The first third is the warm-up. */
export async function queue(spec: LoadSpec, work: QueueWork): Promise<LoadResult> {
  const { bootstrap, topic, brokerPids } = spec
  const { recordCount, workerCount } = work
  const warmUpCount = Math.floor(recordCount / 3)
  const group = `workers-${process.pid}`
  const stop = new AbortController()
  let window = new Window(brokerPids)
  let result: LoadResult | undefined
  let count = 0
  const handle = ({ value }: { readonly value: Uint8Array | undefined }): void => {
    if (value?.length !== work.recordBytes) throw new Error('received a record of unexpected size')
    if (++count === warmUpCount) window = new Window(brokerPids)
    if (count !== recordCount) return
    result = window.end(recordCount - warmUpCount)
    stop.abort()
  }
  const workers = Array.from({ length: workerCount }, async () => {
    await using client = new Client({ bootstrap })
    const signal = AbortSignal.any([stop.signal])
    await client.queue(topic, { group }).run(handle, { signal, onFailure: () => 'stop' })
  })
  await Promise.all(workers)
  if (result === undefined)
    throw new Error(`the workers received ${count} of ${recordCount} records`)
  return result
}
