/** Reports on a coordinator's transactions, for ListTransactions and `sluice why`. */
import { parseTopicPattern } from '../../base/topic-pattern.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type ExplainResponse } from '../../protocol/core/api/explain.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type ListTransactionsResponse } from '../../protocol/core/api/transactions.ts'
import { type TransactionStateMachine } from './core/transaction/transaction-state-machine.ts'
import { type Transaction, type TransactionRecord } from './core/transaction/transaction.ts'
import { decided } from '../state-machine/core/state-machine.ts'
import { type Ports } from '../../ports/ports.ts'
import { type CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'
import { loadMsMax } from './group-coordinator.ts'

interface ListingDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly coordinator: CoordinatorRuntime<TransactionStateMachine, TransactionRecord>
}

/** Lists the transactions of all shards on this broker. `flushCompletions` appends the deferred `complete-…` records. */
export async function listTransactions(
  { coordinator, ports }: ListingDeps,
  { states, producerIds, runsLongerThanMs, idPattern }: Apis['list-transactions']['request'],
  { deadlineAtMs, principal }: RequestContext,
  flushCompletions: () => void,
): Promise<Outcome<ListTransactionsResponse>> {
  const pattern = parseTopicPattern(idPattern ?? '.*')
  if (!pattern.ok) return reject('INVALID_REGULAR_EXPRESSION', pattern.message)
  const rejection = await coordinator.loaded(loadMsMax)
  if (rejection !== undefined) return rejection
  const nowMs = ports.clock.wallMs()
  const transactions: ListTransactionsResponse['transactions'][number][] = []
  flushCompletions()
  for (const shard of coordinator.loadedShards()) {
    const all = await shard.execute((machine) => decided([], machine.all()), {
      deadlineAtMs,
      principal,
      allowsStale: true,
    })
    if (!all.ok) return all
    for (const { transactionalId, state, producerId, producerEpoch, startedAtMs } of all.value) {
      const isLong = runsLongerThanMs === undefined || nowMs - (startedAtMs ?? nowMs) > runsLongerThanMs // prettier-ignore
      const matchesFilters =
        states?.includes(state) !== false && producerIds?.includes(producerId) !== false
      if (matchesFilters && isLong && pattern.matches(transactionalId))
        transactions.push({ transactionalId, state, producerId, producerEpoch })
    }
  }
  return { ok: true, value: { transactions } }
}

/** `events` are the aborts since this broker became the ID's coordinator. */
export function explainTransaction(
  { state, updatedAtMs, startedAtMs }: Transaction,
  events: ExplainResponse['events'],
): Outcome<ExplainResponse> {
  const wasAborted = state === 'prepare-abort' || state === 'complete-abort'
  if (wasAborted && events.length === 0) {
    const why = 'the reason is unknown, because another broker was its coordinator at the time'
    const what = 'the transaction was aborted'
    return { ok: true, value: { events: [{ atMs: updatedAtMs, what, why }] } }
  }
  const isOpen = state === 'ongoing'
  const now = isOpen ? { atMs: startedAtMs, what: 'a transaction began, and is open' } : { atMs: updatedAtMs, what: `the newest state is ${state}` } // prettier-ignore
  return { ok: true, value: { events: wasAborted ? events : [...events, now] } }
}
