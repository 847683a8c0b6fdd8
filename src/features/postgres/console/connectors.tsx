/** The Connectors page: the PostgreSQL sources and sinks, with their state, lag and errors. */
import type { VNode } from 'preact'
import type { ConnectorRow } from '../endpoints.ts'
import { Badge, Loaded, Message, Note, PageHeader } from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { ago, count, counted, duration, size } from '../../../console/format.ts'
import { useQuery } from '../../../console/use-query.ts'

export function Connectors(): VNode {
  const result = useQuery('GET /connectors', {}, 3000)
  const empty = (
    <>
      No connectors. To write the changes of a PostgreSQL table to a topic:{' '}
      <code>sluice connector source shop --database postgres://app@db/shop --table orders</code>
    </>
  )
  return (
    <>
      <PageHeader
        title="Connectors"
        details={result.value && [counted(result.value.length, 'PostgreSQL connector')]}
      />
      <Loaded result={result}>
        {(connectors) => (
          <>
            {connectors.map(
              ({ ok, note }) =>
                note !== null && (
                  <Note tone={ok ? 'plain' : 'warn'}>
                    <Message text={note} />
                  </Note>
                ),
            )}
            <Table label="Connectors" rows={connectors} columns={columns} empty={empty} />
          </>
        )}
      </Loaded>
    </>
  )
}

function lagText({ kind, lag, isOutbox }: ConnectorRow): string {
  if (lag === null) return 'unknown'
  if (isOutbox === true) return counted(lag, 'row')
  return kind === 'source' ? `${size(lag)} of WAL` : counted(lag, 'offset')
}

const columns: readonly Column<ConnectorRow>[] = [
  {
    head: 'Connector',
    by: ({ name }) => name,
    cell: ({ name }) => <span class="name">{name}</span>,
  },
  { head: 'Kind', is: 'extra', by: ({ kind }) => kind, cell: ({ kind }) => kind },
  {
    head: 'State',
    by: ({ state }) => state,
    cell: ({ state, ok, unresponsiveMs }) =>
      unresponsiveMs === undefined ? (
        <Badge tone={!ok ? 'bad' : state === 'running' ? 'good' : 'plain'}>{state}</Badge>
      ) : (
        <Badge tone={ok ? 'warn' : 'bad'}>waiting for PostgreSQL</Badge>
      ),
  },
  {
    head: 'Lag',
    is: 'number',
    cell: lagText,
  },
  {
    head: 'Behind',
    is: 'number extra',
    by: ({ lagMs }) => lagMs ?? -1,
    cell: ({ lagMs }) => (lagMs === null ? '–' : duration(lagMs)),
  },
  { head: 'Records', is: 'number extra', cell: ({ recordCount }) => count(recordCount) },
  { head: 'Rejected', is: 'number extra', cell: ({ rejectedCount }) => count(rejectedCount) },
  { head: 'Last report', is: 'number extra', cell: ({ reportedAtMs }) => ago(reportedAtMs) },
]
