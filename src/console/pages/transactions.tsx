/** The Transactions page: transactional IDs with their open transactions, and an abort action. */
import type { VNode } from 'preact'
import type { TransactionView } from '../../protocol/http/core/views.ts'
import {
  Badge,
  FilterInput,
  PageHeader,
  matchesFilter,
  Loaded,
  Note,
} from '../components/basics.tsx'
import { ChangeButton } from '../components/change.tsx'
import { type Column, Table } from '../components/table.tsx'
import { link } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { count, counted, duration, escapeControls, interval } from '../format.ts'

export function Transactions(): VNode {
  const result = useQuery('GET /transactions')
  const { value: all, unresponsiveBrokers = [] } = result
  const longCount = all?.filter(({ isHanging }) => isHanging).length ?? 0
  const details = all && [
    `${count(all.filter(({ state }) => state === 'ongoing').length)} open`,
    counted(all.length, 'transactional ID'),
  ]
  return (
    <>
      <PageHeader title="Transactions" details={details} />
      {unresponsiveBrokers.length > 0 && (
        <Note tone="warn">
          The transactions of broker {unresponsiveBrokers.join(' and ')} are unavailable, so some
          may be missing.
        </Note>
      )}
      {longCount > 0 && (
        <Note tone="warn">
          <b>{counted(longCount, 'transaction')} open for over a minute.</b> An open transaction
          blocks read_committed consumers until it ends or times out.
        </Note>
      )}
      <div class="toolbar">
        <FilterInput label="Find a transactional ID" />
      </div>
      <Loaded result={result}>
        {(rows) => (
          <Table
            label="Transactions"
            columns={columns}
            rows={rows.filter(({ transactionalId }) => matchesFilter(transactionalId))}
            empty={
              rows.length > 0 ? (
                'No matching transactional IDs.'
              ) : unresponsiveBrokers.length > 0 ? (
                'None found on the responding brokers.'
              ) : (
                <>
                  No transactions yet. To run one:{' '}
                  <code>sluice produce orders --transactional-id import</code>
                </>
              )
            }
          />
        )}
      </Loaded>
    </>
  )
}

const columns: readonly Column<TransactionView>[] = [
  {
    head: 'Transactional ID',
    cell: ({ transactionalId: name }) => (
      <a class="name" href={link(['why'], { type: 'transaction', name })}>
        {escapeControls(name)}
      </a>
    ),
  },
  {
    head: 'State',
    cell: ({ state, isHanging }) => (
      <Badge tone={isHanging ? 'warn' : state === 'ongoing' ? 'good' : 'plain'}>
        {isHanging ? 'long-running' : state === 'ongoing' ? 'open' : state}
      </Badge>
    ),
  },
  {
    head: 'Open for',
    is: 'number',
    cell: ({ startedAtMs }) =>
      startedAtMs === null ? '–' : duration(Math.max(0, Date.now() - startedAtMs)),
  },
  {
    head: 'Timeout',
    is: 'number extra',
    cell: ({ timeoutMs }) => (timeoutMs === null ? '–' : interval(timeoutMs)),
  },
  {
    head: 'Producer',
    is: 'extra',
    cell: ({ producerId, producerEpoch }) => `${producerId}, epoch ${producerEpoch}`,
  },
  {
    head: 'Partitions',
    is: 'extra',
    cell: ({ partitions }) =>
      `${partitions.slice(0, 4).join(', ')}${partitions.length > 4 ? ` and ${partitions.length - 4} more` : ''}`,
  },
  {
    head: '',
    is: 'buttons',
    cell: ({ state, transactionalId: name }) =>
      state === 'ongoing' && (
        <ChangeButton
          isDangerous
          label="Abort"
          title={`Abort ${name}`}
          endpoint="POST /transactions/{id}/abort"
          request={() => ({ name })}
        />
      ),
  },
]
