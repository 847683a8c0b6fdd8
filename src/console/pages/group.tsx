/** The page of one group: why it is stuck, if it is, its lag by partition, its members, and offset resets. */
import type { VNode } from 'preact'
import { useContext } from 'preact/hooks'
import type { GroupView } from '../../protocol/http/core/views.ts'
import { Badge, PageHeader, Loaded, Meter, ResourceLink, Section } from '../components/basics.tsx'
import { ChangeButton } from '../components/change.tsx'
import { numberField } from '../fields.ts'
import { History } from '../components/charts.tsx'
import { type Column, Table } from '../components/table.tsx'
import { link, recordLink } from '../route.ts'
import { useQuery } from '../use-query.ts'
import {
  behind,
  count,
  counted,
  dateTime,
  duration,
  escapeControls,
  offset,
  positionOf,
} from '../format.ts'
import { StuckNote, State } from './groups.tsx'
import { Timeline } from './why.tsx'
import { Features } from '../console-feature.ts'

/** These count records in one partition, in KIP-932's terms. The queue's page counts jobs. */
const deliveryColumns: readonly Column<GroupView['partitions'][number]>[] = [
  { head: 'Lag', is: 'number', cell: ({ lag }) => count(lag) },
  { head: 'In flight', is: 'number', cell: ({ shared }) => count(shared?.inFlight) },
  { head: 'Released', is: 'number extra', cell: ({ shared }) => count(shared?.retrying) },
  { head: 'Rejected', is: 'number', cell: ({ shared }) => count(shared?.dead) },
]

/** A partition is marked as stuck after this long without progress, which is longer than a usual commit interval. */
const stuckMsMin = 12_000

export function Group({ name }: { readonly name: string }): VNode {
  const result = useQuery('GET /groups/{group}', { name }, 1500)
  const loaded = result.value
  const features = useContext(Features)
  const details = loaded && [
    <State {...loaded} />,
    `${loaded.type} group`,
    counted(loaded.members.length, 'member'),
    behind(loaded),
    ...features.flatMap(({ groupDetail }) => groupDetail?.(loaded) ?? []),
  ]
  return (
    <>
      <PageHeader above="Groups" title={name} details={details}>
        {loaded && <Buttons group={loaded} />}
      </PageHeader>
      <Loaded result={result}>
        {(group) => (
          <>
            {group.stuck && (
              <StuckNote group={name} stuck={group.stuck}>
                This group is {group.members.length === 0 ? 'inactive' : 'stuck'}.
              </StuckNote>
            )}
            {features.map(({ GroupSection }) => GroupSection && <GroupSection group={group} />)}
            <Section title="Lag by partition">
              {group.shared === null ? (
                <Lags group={group} />
              ) : (
                <Table
                  label="Records by partition"
                  rows={group.partitions}
                  empty="The group has not consumed any records yet."
                  columns={[partitionColumn, ...deliveryColumns]}
                />
              )}
            </Section>
            <History of={{ group: name }} />
            <Section title="Members">
              <Members group={group} />
            </Section>
            <Section title="Events">
              <Timeline of={{ type: 'group', name }} />
            </Section>
          </>
        )}
      </Loaded>
    </>
  )
}

function Buttons({ group: { group: name, partitions } }: { readonly group: GroupView }): VNode {
  const topics = [...new Set(partitions.map(({ topic }) => topic))]
  const every = 'all consumed topics'
  return (
    <>
      <ChangeButton
        title="Reset offsets"
        endpoint="POST /groups/{group}/reset"
        fields={{
          to: {
            label: `Reset to: earliest, latest, an offset, a time such as ${dateTime(Date.now())}, or +10 and -10 to shift`,
            value: 'earliest',
            isNeeded: true,
          },
          topic: { label: 'Topic', options: topics.length === 1 ? topics : [every, ...topics] },
          partition: { label: 'Partition', is: 'number', hint: 'all' },
        }}
        request={({ to, topic, partition }) => ({
          name,
          input: {
            ...targetOf(positionOf(to)),
            ...(topic !== every && { topic }),
            ...numberField('partition', partition),
          },
        })}
      />
      <ChangeButton
        isDangerous
        title="Delete group"
        endpoint="DELETE /groups/{group}"
        request={() => ({ name })}
        next={() => link(['groups'])}
      />
    </>
  )
}

function targetOf(to: string): { readonly to: string } | { readonly shift: number } {
  return /^[+-]\d+$/.test(to) ? { shift: Number(to) } : { to }
}

const partitionColumn: Column<GroupView['partitions'][number]> = {
  head: 'Partition',
  by: ({ topic, partition }) => `${topic} ${partition}`,
  cell: ({ topic, partition }) => (
    <>
      <ResourceLink to="topics" name={topic} />
      &nbsp;{partition}
    </>
  ),
}

function Lags({ group: { partitions, members } }: { readonly group: GroupView }): VNode {
  const greatest = partitions.reduce((most, { lag }) => Math.max(most, lag ?? 0), 1)
  const clients = new Map(members.map(({ id, clientId }) => [id, clientId]))
  return (
    <Table
      label="Lag by partition"
      rows={partitions}
      empty="No assigned partitions or committed offsets."
      columns={[
        partitionColumn,
        {
          head: 'Lag',
          by: ({ lag }) => lag ?? -1,
          cell: ({ lag, end, stuckMs }) => (
            <div class="measure">
              <Meter share={(lag ?? 0) / greatest} tone={members.length > 0 ? 'warn' : 'plain'} />
              {lag === null ? (
                <Badge tone="bad">{end === null ? 'no leader' : 'unknown'}</Badge>
              ) : (
                count(lag)
              )}
              {stuckMs >= stuckMsMin && members.length > 0 && (
                <Badge tone="warn">stuck for {duration(stuckMs)}</Badge>
              )}
            </div>
          ),
        },
        {
          head: 'Committed',
          is: 'number',
          cell: (row) =>
            row.committed === null ? (
              '–'
            ) : (
              <a href={recordLink({ ...row, offset: row.committed })}>{offset(row.committed)}</a>
            ),
        },
        { head: 'End offset', is: 'number extra', cell: ({ end }) => offset(end) },
        {
          head: 'Consumer',
          is: 'extra',
          cell: ({ member }) =>
            member === null ? (
              <span class="dim">unassigned</span>
            ) : (
              escapeControls(clients.get(member) ?? '')
            ),
        },
      ]}
    />
  )
}

export function Members({ group: { members, type } }: { readonly group: GroupView }): VNode {
  const workOf = ({ assignment, tasks }: GroupView['members'][number]): readonly string[] =>
    type === 'streams'
      ? tasks.map(({ task, role }) => (role === 'active' ? task : `${task} ${role}`))
      : assignment.map(({ topic, partition }) => `${topic}-${partition}`)
  return (
    <Table
      label="Members"
      rows={members}
      empty="No active members."
      columns={[
        {
          head: 'Client',
          cell: ({ clientId, id }) => (
            <>
              {escapeControls(clientId)}
              <div class="dim small mono">{escapeControls(id)}</div>
            </>
          ),
        },
        { head: 'Host', is: 'extra', cell: ({ host }) => escapeControls(host) },
        {
          head: type === 'streams' ? 'Tasks' : 'Partitions',
          cell: (member) => {
            const work = workOf(member)
            return (
              <>
                {work.slice(0, 24).map((name) => (
                  <Badge tone="plain">{escapeControls(name)}</Badge>
                ))}
                {work.length > 24 && `and ${count(work.length - 24)} more`}
              </>
            )
          },
        },
      ]}
    />
  )
}
