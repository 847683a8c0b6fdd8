/** The Overview page: current problems, the history of write rate and lag, and the brokers with their disks. */
import type { VNode } from 'preact'
import type { BrokerView, GroupRow } from '../../core/web/views.ts'
import {
  Badge,
  PageHeader,
  Loaded,
  Meter,
  ResourceLink,
  Note,
  Section,
  Message,
} from '../components/basics.tsx'
import { History } from '../components/charts.tsx'
import { type Column, Table } from '../components/table.tsx'
import { UnresponsiveBrokers } from '../components/unresponsive-brokers.tsx'
import { link } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { count, counted, size, sum } from '../format.ts'
import { GroupTable, StuckNote } from './groups.tsx'

const shownCountMax = 5

export function Overview(): VNode {
  const doctor = useQuery('GET /doctor', {}, 4000)
  const brokers = useQuery('GET /brokers')
  const groups = useQuery('GET /groups')
  const behind =
    groups.value
      ?.filter(({ lag, standstill }) => lag > 0 || standstill !== null)
      .toSorted((one, other) => other.lag - one.lag) ?? []
  const serving = brokers.value?.filter(({ state }) => state !== 'fenced')
  const details = brokers.value &&
    serving && [
      `${serving.length} of ${counted(brokers.value.length, 'broker')} up`,

      ...(groups.value ? [counted(groups.value.length, 'group')] : []),
    ]
  return (
    <>
      <PageHeader title="Overview" details={details} />
      <section aria-label="Health" class="notes">
        <Loaded result={doctor}>
          {({ findings }) =>
            findings
              .filter(({ ok }) => !ok)
              .map(({ message }) => (
                <Note tone="bad">
                  <Message text={message} />
                </Note>
              ))
          }
        </Loaded>
        <UnresponsiveBrokers />
        <StuckGroups groups={behind} />
        {doctor.value?.findings.some(({ ok }) => ok) === true && doctor.error === undefined && (
          <Note tone="good">
            {doctor.value.ok && <b>The cluster is healthy. </b>}
            {doctor.value.findings.flatMap(({ ok, message }) => (ok ? message : [])).join(' ')}
          </Note>
        )}
      </section>
      <History of={{}} />
      <Section title="Brokers">
        <Loaded result={brokers}>
          {(rows) => (
            <Table
              label="Brokers"
              rows={rows}
              columns={brokerColumns}
              empty="No broker has registered yet."
            />
          )}
        </Loaded>
      </Section>
      {behind.length > 0 && (
        <Section title="Highest lag" aside={<a href={link(['groups'])}>All groups</a>}>
          <GroupTable rows={behind.slice(0, shownCountMax)} empty="" />
        </Section>
      )}
    </>
  )
}

/**
 * Groups with members come first, because an empty group may simply have finished. Leaderless partitions are left to
 * the doctor's findings.
 */
function StuckGroups({ groups }: { readonly groups: readonly GroupRow[] }): VNode {
  const stuck = groups
    .filter(({ standstill }) => standstill !== null && standstill.cause !== 'no-leader')
    .toSorted((one, other) => Math.sign(other.memberCount) - Math.sign(one.memberCount))
  return (
    <>
      {stuck.slice(0, 3).map(
        ({ group, standstill }) =>
          standstill && (
            <StuckNote group={group} standstill={standstill}>
              <ResourceLink to="groups" name={group} /> is stuck.
            </StuckNote>
          ),
      )}
      {stuck.length > 3 && (
        <Note tone="warn">
          <a href={link(['groups'])}>More stuck groups: {count(stuck.length - 3)}</a>
        </Note>
      )}
    </>
  )
}

const brokerColumns: readonly Column<BrokerView>[] = [
  {
    head: 'Broker',
    cell: ({ id }) => (
      <a class="name" href={link(['why'], { type: 'broker', name: id })}>
        Broker {id}
      </a>
    ),
  },
  {
    head: 'State',
    cell: ({ state, isController }) => (
      <>
        <Badge tone={state === 'running' ? 'good' : state === 'fenced' ? 'bad' : 'warn'}>
          {state === 'fenced' ? 'down' : state}
        </Badge>
        {isController && <Badge tone="plain">controller</Badge>}
      </>
    ),
  },
  {
    head: 'Address',
    is: 'extra',
    cell: ({ endpoints: [first], rack }) =>
      `${first?.host ?? ''}:${first?.port ?? ''}${rack === null ? '' : ` (${rack})`}`,
  },
  { head: 'Leaders', is: 'number', cell: ({ leaderCount }) => count(leaderCount) },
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
        <div class="measure" title={path}>
          <Meter
            share={1 - (freeBytes ?? 1) / (totalBytes ?? 1)}
            tone={state === 'online' ? 'plain' : 'bad'}
          />
          {size(freeBytes)} free {state !== 'online' && <Badge tone="bad">{state}</Badge>}
        </div>
      )) ?? '–',
  },
]
