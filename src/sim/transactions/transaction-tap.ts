/** Records which requests of a transactional producer the brokers accept, as events for the transaction checker. */
import { present } from '../../base/assert.ts'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type ProduceRequest, type ProduceResponse } from '../../core/api/produce.ts'
import { claimOf } from '../../core/replica/producer-state.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { type Transport } from '../../engine/ports/transport.ts'
import { type ProducerName, type TransactionEvent } from '../checker/transaction-rules.ts'
import { type ClusterWatch } from '../cluster/cluster-watch.ts'
import { wrapRequests } from '../wrap-requests.ts'

/** Where the recorder sends its events, and where it reads the high watermarks. */
export interface TransactionTap {
  readonly record: (event: TransactionEvent) => void
  readonly watch: ClusterWatch
}

type Grant = Omit<Extract<TransactionEvent, { type: 'acted' }>, 'type' | 'sentAtMs' | 'what'>

/** Wraps a transport, so that each accepted request of a transactional producer is recorded. */
export function tapped(
  transport: Transport,
  clock: Clock,
  { record, watch }: TransactionTap,
): Transport {
  return wrapRequests(transport, (channel) => async (api, request, how) => {
    const sentAtMs = clock.nowMs()
    // Parses the request before it is sent, because its buffers are reused.
    const grantsIn = grantReaderOf(api, request)
    const outcome = await channel.request(api, request, how)
    if (!outcome.ok) return outcome
    for (const grant of grantsIn(outcome.value))
      record({ type: 'acted', sentAtMs, what: api, ...grant })
    if (api === 'init-producer-id') {
      const { transactionalId, incarnationId = '' } = request as Apis['init-producer-id']['request']
      const identity = outcome.value as Apis['init-producer-id']['response']
      const when = { atMs: clock.nowMs(), highWatermarks: watch.highWatermarks() }
      if (transactionalId !== undefined)
        record({ type: 'began', ...when, transactionalId, incarnationId, ...identity })
    }
    return outcome
  })
}

/**
 * Returns a function that extracts the acceptances from a request's response. A write has one per accepted partition.
 */
function grantReaderOf(
  api: ApiName,
  request: Apis[ApiName]['request'],
): (response: unknown) => readonly Grant[] {
  if (api === 'produce') return writeReaderOf(request as ProduceRequest)
  const producer = producerOf(api, request)
  return (response) => (producer !== undefined && isGranted(response) ? [producer] : [])
}

function writeReaderOf({
  transactionalId,
  partitions,
}: ProduceRequest): (response: unknown) => readonly Grant[] {
  if (transactionalId === undefined) return () => []
  const claims = partitions.map(({ records }) => claimOf(records))
  return (response) =>
    (response as ProduceResponse).partitions.flatMap((entry, index) => {
      const claim = present(claims[index], 'the claim of an entry')
      if (entry.error !== undefined || claim === 'none') return []
      const partition = `${entry.topicId}-${entry.partition}`
      const written = { partition, endOffset: entry.baseOffset + claim.recordCount }
      return [{ ...nameOf({ transactionalId, ...claim }), written }]
    })
}

/** Returns the producer of a transactional offset commit or of an EndTxn, and undefined for other requests. */
function producerOf(api: ApiName, request: Apis[ApiName]['request']): ProducerName | undefined {
  if (api === 'end-transaction') return nameOf(request as Apis[typeof api]['request'])
  if (api !== 'commit-offsets') return undefined
  const { transaction } = request as Apis[typeof api]['request']
  return transaction && nameOf(transaction)
}

function nameOf({ transactionalId, producerId: id, producerEpoch: epoch }: ProducerName) {
  return { transactionalId, producerId: id, producerEpoch: epoch }
}

/** A response with per-partition results may have rejected every partition. */
function isGranted(response: unknown): boolean {
  const { partitions } = response as {
    readonly partitions?: readonly { readonly error?: unknown }[]
  }
  return partitions === undefined || partitions.some(({ error }) => error === undefined)
}
