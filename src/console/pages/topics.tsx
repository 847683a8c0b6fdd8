/** The Topics page: all topics, with their size, write rate, consumer groups and lag. */
import type { VNode } from 'preact'
import type { TopicRow } from '../../protocol/http/core/views.ts'
import {
  Badge,
  FilterInput,
  PageHeader,
  matchesFilter,
  Loaded,
  ResourceLink,
  Toggle,
} from '../components/basics.tsx'
import { ChangeButton } from '../components/change.tsx'
import { numberField, parsePairs, settingValue } from '../fields.ts'
import { Sparkline } from '../components/charts.tsx'
import { type Column, Table } from '../components/table.tsx'
import { areGroupsComplete } from '../components/unresponsive-brokers.tsx'
import { link, route } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { count, counted, progress, rate, retention, size, sum } from '../format.ts'

export function Topics(): VNode {
  const internal = route.value.query['internal'] === 'on'
  const result = useQuery('GET /topics', { input: { internal } })
  const all = result.value
  const details = all && [
    counted(all.length, 'topic'),
    counted(sum(all.map(({ partitions }) => partitions)), 'partition'),
  ]
  return (
    <>
      <PageHeader title="Topics" details={details}>
        <ChangeButton
          isMain
          title="Create topic"
          endpoint="POST /topics"
          fields={{
            name: { label: 'Name', is: 'name', isNeeded: true },
            partitions: { label: 'Partitions', is: 'number', hint: 'cluster default' },
            replicationFactor: {
              label: 'Replication factor',
              is: 'number',
              hint: 'cluster default',
            },
            config: { label: 'Settings', is: 'lines', hint: 'retention.ms=1d' },
          }}
          request={({ name, partitions, replicationFactor, config }) => ({
            input: {
              name,
              ...numberField('partitions', partitions),
              ...numberField('replicationFactor', replicationFactor),
              config: Object.fromEntries(
                parsePairs(config).map(([key, text]) => [key, settingValue(key, text)]),
              ),
            },
          })}
          next={({ name }) => link(['topics', name])}
        />
      </PageHeader>
      <div class="toolbar">
        <FilterInput label="Find a topic" />
        <Toggle name="internal" label="Internal topics" />
      </div>
      <Loaded result={result}>
        {(rows) => (
          <Table
            label="Topics"
            columns={columns}
            rows={rows.filter(({ name }) => matchesFilter(name))}
            empty={
              rows.length > 0 ? (
                'No matching topics.'
              ) : (
                <>
                  No topics yet. Create one here, or: <code>sluice topic create orders</code>
                </>
              )
            }
          />
        )}
      </Loaded>
    </>
  )
}

const columns: readonly Column<TopicRow>[] = [
  {
    head: 'Topic',
    by: ({ name }) => name,
    cell: ({ name, isProtected, leaderlessCount, outOfSyncCount }) => (
      <>
        <ResourceLink to="topics" name={name} />{' '}
        {isProtected === true && <Badge tone="plain">protected</Badge>}
        {leaderlessCount > 0 ? (
          <Badge tone="bad">{leaderlessCount} offline</Badge>
        ) : (
          outOfSyncCount > 0 && <Badge tone="warn">{outOfSyncCount} under-replicated</Badge>
        )}
      </>
    ),
  },
  {
    head: 'Partitions',
    is: 'number extra',
    by: ({ partitions }) => partitions,
    cell: ({ partitions }) => count(partitions),
  },
  {
    head: 'Replicas',
    is: 'number extra',
    cell: ({ replicationFactor }) => replicationFactor,
  },
  {
    head: 'Cleanup and retention',
    is: 'extra',
    by: ({ retention: kept }) =>
      kept?.cleanupPolicy.includes('delete') === true && kept.ms >= 0 ? kept.ms : Number.MAX_VALUE,
    cell: ({ retention: kept }) =>
      kept === null ? (
        '–'
      ) : (
        <>
          {kept.cleanupPolicy !== '' && <Badge tone="plain">{kept.cleanupPolicy}</Badge>}
          {retention(kept)}
          {kept.isTiered && ', tiered'}
        </>
      ),
  },
  {
    head: 'Records',
    is: 'number extra',
    by: ({ recordCount }) => recordCount ?? -1,
    cell: ({ recordCount }) => count(recordCount),
  },
  { head: 'Size', is: 'number', by: ({ bytes }) => bytes ?? -1, cell: ({ bytes }) => size(bytes) },
  {
    head: 'Write rate',
    is: 'number',
    by: (row) => row.rate ?? -1,
    cell: (row) => (
      <>
        <Sparkline metric="rate" points={row.trend} />
        <span class="figure">{rate(row.rate)}</span>
      </>
    ),
  },
  {
    head: 'Consumer groups',
    is: 'extra',
    by: ({ readers }) => sum(readers.map(({ lag }) => lag)),
    cell: ({ readers }) => <Readers readers={readers} countMax={2} />,
  },
]

/** The consumer groups of a topic: those with an unknown lag first, then the highest lag. */
export function Readers({
  readers,
  countMax,
}: Pick<TopicRow, 'readers'> & { readonly countMax: number }): VNode {
  const shown = readers
    .toSorted((one, other) => other.lag - one.lag)
    .toSorted((one, other) => Number(one.isLagKnown) - Number(other.isLagKnown))
    .slice(0, countMax)
  return (
    <span class="readers">
      {shown.map((reader) => (
        <span>
          <ResourceLink to="groups" name={reader.group} />{' '}
          <span class="dim">{progress(reader)}</span>
        </span>
      ))}
      {readers.length > countMax && (
        <span class="dim">and {count(readers.length - countMax)} more</span>
      )}
      {readers.length === 0 && (
        <span class="dim">{areGroupsComplete() ? 'no group' : 'no known group'}</span>
      )}
    </span>
  )
}
