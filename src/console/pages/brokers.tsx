/** The Brokers page: all brokers, with their state, partition counts and disks. */
import type { VNode } from 'preact'
import type { BrokerView } from '../../protocol/http/core/views.ts'
import { node } from '../api.ts'
import { Badge, PageHeader, Loaded, Meter } from '../components/basics.tsx'
import { Repairs } from '../components/repairs.tsx'
import { type Column, Table } from '../components/table.tsx'
import { link } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { count, counted, escapeControls, size, sum } from '../format.ts'

export function Brokers(): VNode {
  const result = useQuery('GET /brokers')
  const all = result.value
  const upCount = all?.filter(isUp).length
  return (
    <>
      <PageHeader
        title="Brokers"
        details={all && [`${count(upCount)} of ${counted(all.length, 'broker')} up`]}
      />
      <Loaded result={result}>{(rows) => <BrokerTable rows={rows} />}</Loaded>
      <Repairs />
    </>
  )
}

/** Without a controller, a broker that has stopped is never fenced. */
export function isUp({ id, state }: BrokerView): boolean {
  return state !== 'fenced' && node.value?.unreachableBrokers.includes(id) !== true
}

export function BrokerTable({ rows }: { readonly rows: readonly BrokerView[] }): VNode {
  return (
    <Table
      label="Brokers"
      rows={rows}
      columns={brokerColumns}
      empty="No broker has registered yet."
    />
  )
}

export function BrokerLink({ id }: { readonly id: number }): VNode {
  return (
    <a class="name" href={link(['brokers', String(id)])}>
      Broker {id}
    </a>
  )
}

export function BrokerState(broker: BrokerView): VNode {
  const { state, isController } = broker
  return (
    <>
      {isUp(broker) ? (
        <Badge tone={state === 'running' ? 'good' : 'warn'}>{state}</Badge>
      ) : (
        <Badge tone="bad">{state === 'fenced' ? 'down' : 'not responding'}</Badge>
      )}
      {isController && <Badge tone="plain">controller</Badge>}
    </>
  )
}

const brokerColumns: readonly Column<BrokerView>[] = [
  {
    head: 'Broker',
    cell: ({ id }) => <BrokerLink id={id} />,
  },
  {
    head: 'State',
    cell: (broker) => <BrokerState {...broker} />,
  },
  {
    head: 'Address',
    is: 'extra',
    cell: ({ endpoints: [first], rack }) => (
      <>
        {escapeControls(`${first?.host ?? ''}:${first?.port ?? ''}`)}
        {rack !== null && <div class="dim small name">rack {escapeControls(rack)}</div>}
      </>
    ),
  },
  { head: 'Leaders', is: 'number extra', cell: ({ leaderCount }) => count(leaderCount) },
  { head: 'Replicas', is: 'number extra', cell: ({ replicaCount }) => count(replicaCount) },
  {
    head: 'Size',
    is: 'number extra',
    cell: ({ directories }) => size(directories && sum(directories.map(({ bytes }) => bytes))),
  },
  {
    head: 'Disks',
    cell: ({ directories }) =>
      directories?.map(({ path, state, freeBytes, totalBytes }) => (
        <div class="measure" title={escapeControls(path)}>
          <Meter
            share={1 - (freeBytes ?? 1) / (totalBytes ?? 1)}
            tone={state === 'online' ? 'plain' : 'bad'}
          />
          {size(freeBytes)} free {state !== 'online' && <Badge tone="bad">{state}</Badge>}
        </div>
      )) ?? '–',
  },
]
