/** The Clients page: the clients that cause the most load, as in `sluice top`. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type {
  ClientGrouping,
  ClientMeasure,
  ClientRow,
} from '../../protocol/http/core/client-views.ts'
import { Choice, Loaded, Message, Note, PageHeader } from '../components/basics.tsx'
import { type Column, Table } from '../components/table.tsx'
import { count, escapeControls, rate, size } from '../format.ts'
import { useQuery } from '../use-query.ts'

const groupings = { client: 'Client', user: 'User', 'client-id': 'Client ID', address: 'Address' }

const measures: Readonly<Record<ClientMeasure, Column<ClientRow>>> = {
  requests: { head: 'Requests', cell: (row) => rate(row.requestsPerSecond) },
  bytes: {
    head: 'Bytes',
    cell: (row) =>
      `${size(Math.round(row.bytesInPerSecond))}/s in, ${size(Math.round(row.bytesOutPerSecond))}/s out`,
  },
  connections: { head: 'Connections', cell: (row) => count(row.connectionCount) },
  'producer-ids': { head: 'Producer IDs', cell: (row) => rate(row.producerIdsPerSecond) },
  commits: { head: 'Commits', cell: (row) => rate(row.commitsPerSecond) },
  errors: { head: 'Errors', cell: (row) => rate(row.errorsPerSecond) },
}

export function Clients(): VNode {
  const by = useSignal<ClientGrouping>('client')
  const sort = useSignal<ClientMeasure>('requests')
  const result = useQuery('GET /clients', { input: { by: by.value, sort: sort.value } }, 3000)
  const { overloads = [], missingBrokers = [] } = result.value ?? {}
  return (
    <>
      <PageHeader title="Clients" details={['Averages over the last 30 seconds']} />
      {missingBrokers.length > 0 && (
        <Note tone="warn">
          No report from broker {missingBrokers.join(' and ')}, so clients may be missing.
        </Note>
      )}
      {overloads.map((text) => (
        <Note tone="warn">
          <Message text={text} />
        </Note>
      ))}
      <div class="toolbar">
        <Choice
          label="Group by"
          options={groupings}
          value={by.value}
          choose={(value) => {
            by.value = value
          }}
        />
        <select
          aria-label="Rank by"
          value={sort.value}
          onChange={({ currentTarget }) => {
            sort.value = currentTarget.value as ClientMeasure
          }}
        >
          {Object.entries(measures).map(([key, { head }]) => (
            <option value={key}>Rank by: {head}</option>
          ))}
        </select>
      </div>
      <Loaded result={result}>
        {({ clients }) => (
          <Table
            label="Clients"
            columns={columnsOf(sort.value)}
            rows={clients}
            empty="No clients were reported."
          />
        )}
      </Loaded>
    </>
  )
}

/** A narrow screen shows only the measure that ranks the rows. */
function columnsOf(sort: ClientMeasure): readonly Column<ClientRow>[] {
  return [
    { head: 'Client ID', cell: ({ clientId }) => nameOf(clientId) },
    { head: 'User', cell: ({ user }) => nameOf(user) },
    { head: 'Address', cell: ({ address }) => nameOf(address) },
    ...Object.entries(measures).map(([key, column]): Column<ClientRow> => ({
      ...column,
      is: key === sort ? 'number' : 'number extra',
    })),
  ]
}

function nameOf(name: string | null): string {
  return name === '' ? '–' : escapeControls(name ?? 'several')
}
