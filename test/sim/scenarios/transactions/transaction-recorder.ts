/** Records which requests of a transactional producer the brokers accept, as events for the transaction checker. */
import { present } from '../../../../src/base/assert.ts'
import { type ApiName, type Apis } from '../../../../src/protocol/core/api/apis.ts'
import {
  type ProduceRequest,
  type ProduceResponse,
} from '../../../../src/protocol/core/api/produce.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import { producerAppendOf } from '../../../../src/log/partitions/core/producers/producer-state.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type Transport } from '../../../../src/ports/transport.ts'
import { type ProducerIncarnation, type TransactionEvent } from '../checker/transaction-checker.ts'
import { type ClusterMonitor } from '../cluster/cluster-monitor.ts'
import { wrapRequests } from '../network/wrap-requests.ts'

/** Where the recorder sends its events, and where it reads the high watermarks. */
export interface TransactionRecorder {
  readonly record: (event: TransactionEvent) => void
  readonly monitor: ClusterMonitor
}

type Acceptance = Omit<Extract<TransactionEvent, { type: 'acted' }>, 'type' | 'sentAtMs' | 'api'>

/** Wraps a transport, so that each accepted request of a transactional producer is recorded. */
export function withTransactionRecorder(
  transport: Transport,
  clock: Clock,
  { record, monitor }: TransactionRecorder,
): Transport {
  return wrapRequests(transport, (channel) => async (api, request, options) => {
    const sentAtMs = clock.nowMs()
    // Parses the request before it is sent, because its buffers are reused.
    const acceptancesIn = responseReaderOf(api, request)
    const outcome = await channel.request(api, request, options)
    if (!outcome.ok) return outcome
    for (const acceptance of acceptancesIn(outcome.value))
      record({ type: 'acted', sentAtMs, api, ...acceptance })
    if (api === 'init-producer-id') {
      const { transactionalId, incarnationId = '' } = request as Apis['init-producer-id']['request']
      const identity = outcome.value as Apis['init-producer-id']['response']
      const when = { atMs: clock.nowMs(), highWatermarks: monitor.highWatermarks() }
      if (transactionalId !== undefined)
        record({ type: 'began', ...when, transactionalId, incarnationId, ...identity })
    }
    return outcome
  })
}

/**
 * Returns a function that extracts the acceptances from a request's response. A write has one per accepted partition.
 */
function responseReaderOf(
  api: ApiName,
  request: Apis[ApiName]['request'],
): (response: unknown) => readonly Acceptance[] {
  if (api === 'produce') return writeReaderOf(request as ProduceRequest)
  const producer = producerOf(api, request)
  return (response) => (producer !== undefined && isAccepted(response) ? [producer] : [])
}

function writeReaderOf({
  transactionalId,
  partitions,
}: ProduceRequest): (response: unknown) => readonly Acceptance[] {
  if (transactionalId === undefined) return () => []
  const claims = partitions.map(({ records }) => producerAppendOf(parseBatches(records).headers))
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
function producerOf(
  api: ApiName,
  request: Apis[ApiName]['request'],
): ProducerIncarnation | undefined {
  if (api === 'end-transaction') return nameOf(request as Apis[typeof api]['request'])
  if (api !== 'commit-offsets') return undefined
  const { transaction } = request as Apis[typeof api]['request']
  return transaction && nameOf(transaction)
}

function nameOf({ transactionalId, producerId: id, producerEpoch: epoch }: ProducerIncarnation) {
  return { transactionalId, producerId: id, producerEpoch: epoch }
}

/** A response with per-partition results may have rejected every partition. */
function isAccepted(response: unknown): boolean {
  const { partitions } = response as {
    readonly partitions?: readonly { readonly error?: unknown }[]
  }
  return partitions === undefined || partitions.some(({ error }) => error === undefined)
}
