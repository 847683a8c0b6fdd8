/** The Groups page: all groups, with their state and lag. */
import type { ComponentChildren, VNode } from 'preact'
import type { GroupRow, StuckDiagnosis } from '../../protocol/http/core/views.ts'
import { node } from '../api.ts'
import {
  Badge,
  FilterInput,
  PageHeader,
  matchesFilter,
  Loaded,
  ResourceLink,
  Note,
  Message,
} from '../components/basics.tsx'
import { Sparkline } from '../components/charts.tsx'
import { type Column, Table } from '../components/table.tsx'
import {
  areGroupsComplete,
  EmptyText,
  UnresponsiveBrokers,
} from '../components/unresponsive-brokers.tsx'
import { link, recordLink } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { behind, count, counted, lagText, sumLags } from '../format.ts'

export function Groups(): VNode {
  const result = useQuery('GET /groups')
  const all = result.value
  const details = all && [counted(all.length, 'group'), behind(sumLags(all, areGroupsComplete()))]
  return (
    <>
      <PageHeader title="Groups" details={details} />
      <UnresponsiveBrokers />
      <div class="toolbar">
        <FilterInput label="Find a group by name or topic" />
      </div>
      <Loaded result={result}>
        {(rows) => (
          <GroupTable
            rows={rows
              .filter(({ group, topics }) => matchesFilter(group, ...topics))
              .toSorted((one, other) => Number(isStuck(other)) - Number(isStuck(one)))}
            empty={
              rows.length > 0 ? (
                'No matching groups.'
              ) : (
                <EmptyText>
                  No groups yet. Start a consumer to create one:{' '}
                  <code>sluice consume orders --group billing</code>
                </EmptyText>
              )
            }
          />
        )}
      </Loaded>
    </>
  )
}

function isStuck({ stuck, memberCount }: GroupRow): boolean {
  return stuck !== null && memberCount > 0
}

export function GroupTable(props: {
  readonly rows: readonly GroupRow[]
  readonly empty: ComponentChildren
}): VNode {
  return <Table label="Groups" columns={columns} {...props} />
}

const columns: readonly Column<GroupRow>[] = [
  {
    head: 'Group',
    by: ({ group }) => group,
    cell: ({ group }) => <ResourceLink to="groups" name={group} />,
  },
  { head: 'State', by: ({ state }) => state, cell: (row) => <State {...row} /> },
  { head: 'Type', is: 'extra', cell: ({ type }) => type },
  {
    head: 'Members',
    is: 'number extra',
    by: ({ memberCount }) => memberCount,
    cell: ({ memberCount }) => count(memberCount),
  },
  {
    head: 'Lag',
    is: 'number',
    by: ({ lag }) => lag,
    cell: (row) => (
      <>
        <Sparkline metric="lag" points={row.trend} />
        <span class="figure">{lagText(row)}</span>
      </>
    ),
  },
  {
    head: 'Topics',
    is: 'extra',
    cell: ({ topics }) => (
      <span class="readers">
        {topics.slice(0, 3).map((name) => (
          <ResourceLink to="topics" name={name} />
        ))}
        {topics.length > 3 && <span class="dim">and {topics.length - 3} more</span>}
      </span>
    ),
  },
]

export function State({
  state,
  isPaused,
  stuck,
}: Pick<GroupRow, 'state' | 'isPaused' | 'stuck'>): VNode {
  if (isPaused === true) return <Badge tone="warn">paused</Badge>
  if (state === 'Empty' || stuck?.cause === 'no-members')
    return <Badge tone="plain">inactive</Badge>
  if (stuck !== null) return <Badge tone="bad">stuck</Badge>
  if (state === 'Unknown') return <Badge tone="warn">coordinator unavailable</Badge>
  return (
    <Badge tone={state === 'Stable' ? 'good' : 'warn'}>
      {state.replaceAll(/(?<=.)[A-Z]/g, ' $&').toLowerCase()}
    </Badge>
  )
}

/** Explains why a group is stuck, with a link to the details. The children are shown first, in bold. */
export function StuckNote(props: {
  readonly group: string
  readonly stuck: StuckDiagnosis
  readonly children: ComponentChildren
}): VNode {
  const { group, stuck } = props
  const { cause, message, topic } = stuck
  const historyLink = [
    link(['why'], { type: 'group', name: group }),
    'View membership history',
  ] as const
  const showsRecords = node.value?.showsRecords === true
  const next = {
    record: showsRecords ? [recordLink(stuck), 'View the record'] : historyLink,
    transaction: [link(['transactions']), 'View open transactions'],
    'no-leader': [link(['topics', topic, 'partitions']), 'View partitions'],
    'no-members': historyLink,
    'no-owner': historyLink,
    watermark: [link(['streams']), 'View watermarks'],
    rebalance: historyLink,
  }[cause]
  return (
    <Note tone={cause === 'no-members' ? 'plain' : 'warn'}>
      <b>{props.children}</b> <Message text={message} /> <a href={next[0]}>{next[1]}</a>
      {cause === 'no-members' && showsRecords && (
        <>
          {' · '}
          <a href={recordLink(stuck)}>View the next record</a>
        </>
      )}
    </Note>
  )
}
