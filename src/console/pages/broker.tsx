/** The page of one broker, with tabs for its log directories and partitions, its configuration and its events. */
import type { VNode } from 'preact'
import type { BrokerDetailView } from '../../protocol/http/core/views.ts'
import {
  Badge,
  FilterInput,
  Loaded,
  matchesFilter,
  Meter,
  Note,
  PageHeader,
  Section,
  Tabs,
  Toggle,
  Tiles,
} from '../components/basics.tsx'
import { Repairs } from '../components/repairs.tsx'
import { SettingTables } from '../components/settings.tsx'
import { type Column, Table } from '../components/table.tsx'
import { link, route } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { ago, count, escapeControls, offset, size, sum } from '../format.ts'
import { BrokerState } from './brokers.tsx'
import { Timeline } from './why.tsx'

const tabs = [
  ['storage', 'Storage'],
  ['settings', 'Settings'],
  ['why', 'Events'],
] as const

export function Broker(props: { readonly name: string; readonly tab: string | undefined }): VNode {
  const { name } = props
  const result = useQuery('GET /brokers/{broker}', { name }, 4000)
  const [tab] = tabs.find(([key]) => key === props.tab) ?? tabs[0]
  const broker = result.value?.broker
  const details = broker && [
    <BrokerState {...broker} />,
    ...(broker.rack === null ? [] : [`rack ${escapeControls(broker.rack)}`]),
    ...broker.endpoints.map(({ listener, host, port }) =>
      escapeControls(`${listener} ${host}:${port}`),
    ),
  ]
  return (
    <>
      <PageHeader above="Brokers" title={`Broker ${name}`} details={details} />
      <Loaded result={result}>
        {(known) => (
          <>
            <Tabs label="Broker sections" path={['brokers', name]} tabs={tabs} current={tab} />
            {tab === 'storage' && <Storage {...known} />}
            {tab === 'settings' && <Settings name={name} />}
            {tab === 'why' && <Timeline of={{ type: 'broker', name }} />}
          </>
        )}
      </Loaded>
    </>
  )
}

function Settings({ name }: { readonly name: string }): VNode {
  return <SettingTables result={useQuery('GET /brokers/{broker}/config', { name }, 10_000)} />
}

function Storage({ broker, directories, partitions }: BrokerDetailView): VNode {
  const outOfSyncCount = partitions.filter(({ isInSync }) => !isInSync).length
  const showsInternal = route.value.query['internal'] === 'on'
  const tiles = [
    { label: 'Leaders', value: count(broker.leaderCount), detail: 'partitions' },
    {
      label: 'Replicas',
      value: count(broker.replicaCount),
      ...(outOfSyncCount > 0
        ? broker.state === 'demoted'
          ? ({
              detail: `${count(outOfSyncCount)} outside the ISR while demoted`,
              tone: 'warn',
            } as const)
          : ({ detail: `${count(outOfSyncCount)} out of sync`, tone: 'bad' } as const)
        : { detail: 'all in sync' }),
    },
    {
      label: 'Size on disk',
      value: size(directories && sum(directories.map(({ bytes }) => bytes))),
      detail: 'in all log directories',
    },
  ]
  return (
    <>
      <Tiles tiles={tiles} />
      <Repairs broker={broker.id} />
      <Section title="Log directories">
        {directories === null ? (
          <Note tone="warn">
            Broker {broker.id} is {broker.state === 'fenced' ? 'down' : 'not responding'}, so its
            log directories and sizes are unknown.
          </Note>
        ) : (
          <Table label="Log directories" rows={directories} columns={directoryColumns} empty="" />
        )}
      </Section>
      <Section title="Partitions">
        <div class="toolbar">
          <FilterInput label="Find a partition" />
          <Toggle name="internal" label="Internal topics" />
        </div>
        <Table
          label="Partitions"
          rows={partitions.filter(
            ({ topic, partition, isInternal }) =>
              (showsInternal || !isInternal) && matchesFilter(`${topic}-${partition}`),
          )}
          columns={partitionColumns}
          empty="No matching partitions."
        />
      </Section>
    </>
  )
}

const directoryColumns: readonly Column<NonNullable<BrokerDetailView['directories']>[number]>[] = [
  {
    head: 'Path',
    cell: ({ path, state }) => (
      <>
        <span class="mono name">{escapeControls(path)}</span>{' '}
        <Badge tone={state === 'online' ? 'good' : state === 'low' ? 'warn' : 'bad'}>{state}</Badge>
      </>
    ),
  },
  { head: 'Logs', is: 'number extra', cell: ({ logCount }) => count(logCount) },
  { head: 'Size', is: 'number', cell: ({ bytes }) => size(bytes) },
  {
    head: 'Disk',
    cell: ({ freeBytes, totalBytes, state }) => (
      <div class="measure">
        <Meter
          share={1 - (freeBytes ?? 1) / (totalBytes ?? 1)}
          tone={state === 'online' ? 'plain' : 'bad'}
        />
        {size(freeBytes)} of {size(totalBytes)} free
      </div>
    ),
  },
  {
    head: 'Scrubber',
    is: 'extra',
    cell: ({ scrubbedShare, lastScrubAtMs, corruptRangeCount }) => (
      <>
        {lastScrubAtMs !== null
          ? `last pass ${ago(lastScrubAtMs)} `
          : scrubbedShare === null
            ? '–'
            : `first pass at ${Math.floor(scrubbedShare * 100)}% `}
        {(corruptRangeCount ?? 0) > 0 && <Badge tone="bad">{corruptRangeCount} corrupt</Badge>}
      </>
    ),
  },
]

const partitionColumns: readonly Column<BrokerDetailView['partitions'][number]>[] = [
  {
    head: 'Partition',
    by: ({ topic, partition }) => `${topic} ${partition}`,
    cell: ({ topic, partition }) => (
      <a class="name" href={link(['topics', topic, 'partitions'])}>
        {topic}-{partition}
      </a>
    ),
  },
  {
    head: 'Role',
    by: ({ isLeader, isInSync }) => (isInSync ? Number(isLeader) : 2),
    cell: ({ isLeader, isInSync, isDemoted }) => (
      <Badge tone={isLeader ? 'good' : isInSync ? 'plain' : isDemoted ? 'warn' : 'bad'}>
        {isLeader ? 'leader' : isInSync ? 'follower' : isDemoted ? 'demoted' : 'out of sync'}
      </Badge>
    ),
  },
  { head: 'Size', is: 'number', by: ({ bytes }) => bytes ?? -1, cell: ({ bytes }) => size(bytes) },
  { head: 'Log end offset', is: 'number extra', cell: ({ endOffset }) => offset(endOffset) },
  {
    head: 'Lag',
    is: 'number extra',
    by: ({ offsetLag }) => offsetLag ?? -1,
    cell: ({ offsetLag }) => count(offsetLag),
  },
  {
    head: 'Log directory',
    is: 'extra',
    cell: ({ path, movingTo }) => (
      <span class="mono dim">
        {escapeControls(`${path ?? '–'}${movingTo === null ? '' : `, moving to ${movingTo}`}`)}
      </span>
    ),
  },
]
