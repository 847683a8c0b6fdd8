/** The Clients page: the clients that cause the most load, as in `sluice top`. */
import type { VNode } from 'preact'
import type { ClientMeasure, ClientRow } from '../../protocol/http/core/client-views.ts'
import { Badge, Choice, Loaded, Message, Note, PageHeader, Toggle } from '../components/basics.tsx'
import { type Column, Table } from '../components/table.tsx'
import { count, escapeControls, quota, rate, size } from '../format.ts'
import { route, updateQuery } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { LimitButton } from './access.tsx'

const groupings = { client: 'Client', user: 'User', 'client-id': 'Client ID', address: 'Address' }

const measures: Readonly<Record<ClientMeasure, Column<ClientRow>>> = {
  requests: { head: 'Requests', cell: (row) => rate(row.requestsPerSecond) },
  bytes: {
    head: 'Bytes',
    cell: (row) => (
      <>
        <div>{size(Math.round(row.bytesInPerSecond))}/s in</div>
        <div>{size(Math.round(row.bytesOutPerSecond))}/s out</div>
      </>
    ),
  },
  connections: { head: 'Connections', cell: (row) => count(row.connectionCount) },
  'producer-ids': { head: 'Producer IDs', cell: (row) => rate(row.producerIdsPerSecond) },
  commits: { head: 'Commits', cell: (row) => rate(row.commitsPerSecond) },
  errors: { head: 'Errors', cell: (row) => rate(row.errorsPerSecond) },
}

export function Clients(): VNode {
  const { query } = route.value
  const by = keyOf(groupings, query['by']) ?? 'client'
  const sort = keyOf(measures, query['sort']) ?? 'requests'
  const omitsOwn = query['own'] !== 'on'
  const result = useQuery('GET /clients', { input: { by, sort, omitsOwn } }, 3000)
  const { overloads = [], missingBrokers = [] } = result.value ?? {}
  const details = [
    'Averages over the last 30 seconds',
    ...(omitsOwn ? ['without HTTP requests from your user and address'] : []),
  ]
  return (
    <>
      <PageHeader title="Clients" details={details} />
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
          value={by}
          choose={(value) => {
            updateQuery({ by: value })
          }}
        />
        <select
          aria-label="Rank by"
          value={sort}
          onChange={({ currentTarget }) => {
            updateQuery({ sort: currentTarget.value })
          }}
        >
          {Object.entries(measures).map(([key, { head }]) => (
            <option value={key}>Rank by: {head}</option>
          ))}
        </select>
        <Toggle name="own" label="Own requests" />
      </div>
      <Loaded result={result}>
        {({ clients }) => (
          <Table
            label="Clients"
            columns={columnsOf(by, sort)}
            rows={clients}
            empty="No clients were reported."
          />
        )}
      </Loaded>
    </>
  )
}

function keyOf<K extends string>(table: Readonly<Record<K, unknown>>, text = ''): K | undefined {
  return (Object.keys(table) as K[]).find((key) => key === text)
}

/** Of users, addresses and measures, a narrow screen shows only what groups or ranks the rows. */
function columnsOf(by: keyof typeof groupings, sort: ClientMeasure): readonly Column<ClientRow>[] {
  return [
    {
      head: 'Client ID',
      cell: ({ clientId, quotas = {} }) => (
        <>
          {nameOf(clientId)}
          {Object.entries(quotas).map(([key, value]) => (
            <div class="quota">
              <Badge tone="warn">{`${key.replaceAll('_', ' ')} ${quota(key, value)}`}</Badge>
            </div>
          ))}
        </>
      ),
    },
    { head: 'User', ...(by !== 'user' && { is: 'extra' }), cell: ({ user }) => nameOf(user) },
    {
      head: 'Address',
      ...(by !== 'address' && { is: 'extra' }),
      cell: ({ address }) => nameOf(address),
    },
    ...Object.entries(measures).map(([key, column]): Column<ClientRow> => ({
      ...column,
      is: key === sort ? 'number' : 'number extra',
    })),
    { head: '', is: 'buttons', cell: limitButtonOf },
  ]
}

/** A quota needs exact names. Without authentication, the user says nothing about a client. */
function limitButtonOf({ user, clientId, address }: ClientRow): VNode | null {
  const hasId = clientId !== null && clientId !== '' && !clientId.includes('*')
  const hasUser = user !== null && user !== 'ANONYMOUS'
  const owner = { ...(hasUser && { user }), ...(hasId && { clientId }) }
  if (hasId || hasUser) return <LimitButton owner={owner} />
  return address === null ? null : <LimitButton owner={{ ip: address }} />
}

function nameOf(name: string | null): string {
  return name === '' ? '–' : escapeControls(name ?? 'several')
}
