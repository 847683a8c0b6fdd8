/** The Overview page: current problems, key figures, the history of write rate and lag, and the brokers. */
import type { VNode } from 'preact'
import type { BrokerView, GroupRow, TopicRow } from '../../core/web/views.ts'
import { node } from '../api.ts'
import { PageHeader, Loaded, Note, Section } from '../components/basics.tsx'
import { History } from '../components/charts.tsx'
import { Banners } from '../components/health.tsx'
import { Tiles } from '../components/tiles.tsx'
import { link } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { count, short, size, sum } from '../format.ts'
import { BrokerTable } from './brokers.tsx'
import { GroupTable } from './groups.tsx'

const shownCountMax = 5

export function Overview(): VNode {
  const doctor = useQuery('GET /doctor', {}, 4000)
  const brokers = useQuery('GET /brokers')
  const groups = useQuery('GET /groups').value
  const topics = useQuery('GET /topics', {}, 5000).value
  const { hasController = true, unheardBrokers = [], clusterId } = node.value ?? {}
  const isDenied = doctor.error?.status === 403
  const behind = (groups ?? [])
    .filter(({ lag, standstill }) => lag > 0 || standstill !== null)
    .toSorted((one, other) => other.lag - one.lag)
    .toSorted((one, other) => Math.sign(other.memberCount) - Math.sign(one.memberCount))
  // The last findings stay while a request fails, but a cluster is called healthy only on current evidence.
  const isCurrent = groups !== undefined && doctor.error === undefined
  const cluster = (
    <>
      Cluster <span class="mono">{clusterId}</span>
    </>
  )
  return (
    <>
      <PageHeader title="Overview" details={[cluster]} />
      <section aria-label="Health" class="notes">
        <Banners
          findings={doctor.value?.findings.filter(({ ok }) => !ok || isCurrent)}
          brokers={brokers.value ?? []}
          groups={behind}
          node={{ hasController, unheardBrokers }}
        />
        {isDenied ? (
          <Note tone="plain">
            Health checks, history and disks require the describe permission on the cluster. The
            figures count only the topics and groups that you may describe.
          </Note>
        ) : (
          doctor.value === undefined && <Loaded result={doctor}>{() => null}</Loaded>
        )}
      </section>
      <KeyFigures brokers={brokers.value} topics={topics} groups={groups} />
      {!isDenied && <History of={{}} />}
      <Section title="Brokers">
        <Loaded result={brokers}>{(rows) => <BrokerTable rows={rows} />}</Loaded>
      </Section>
      {behind.length > 0 && (
        <Section title="Highest lag" aside={<a href={link(['groups'])}>All groups</a>}>
          <GroupTable rows={behind.slice(0, shownCountMax)} empty="" />
        </Section>
      )}
    </>
  )
}

function KeyFigures(props: {
  readonly brokers: readonly BrokerView[] | undefined
  readonly topics: readonly TopicRow[] | undefined
  readonly groups: readonly GroupRow[] | undefined
}): VNode {
  const { brokers, topics, groups } = props
  const downCount = brokers?.filter(({ state }) => state === 'fenced').length ?? 0
  const offlineCount = sum(topics?.map(({ leaderlessCount }) => leaderlessCount) ?? [])
  const outOfSyncCount = sum(topics?.map(({ outOfSyncCount: each }) => each) ?? [])
  const replication =
    offlineCount > 0
      ? ({ detail: `${count(offlineCount)} offline`, tone: 'bad' } as const)
      : outOfSyncCount > 0
        ? ({ detail: `${count(outOfSyncCount)} under-replicated`, tone: 'warn' } as const)
        : { detail: topics && 'all in sync' }
  const active = groups?.filter(({ memberCount }) => memberCount > 0)
  const directories = brokers?.flatMap((broker) => broker.directories ?? []) ?? []
  const fullest = Math.max(
    ...directories.map(({ freeBytes, totalBytes }) => 1 - (freeBytes ?? 1) / (totalBytes ?? 1)),
  )
  return (
    <Tiles
      tiles={[
        {
          label: 'Brokers',
          href: link(['brokers']),
          value: brokers ? `${brokers.length - downCount} of ${brokers.length}` : '–',
          ...(downCount > 0 ? { detail: `${downCount} down`, tone: 'bad' } : { detail: 'up' }),
        },
        {
          label: 'Topics',
          href: link(['topics']),
          value: count(topics?.length),
          detail: topics && `${short(sum(topics.map(({ recordCount }) => recordCount)))} records`,
        },
        {
          label: 'Partitions',
          value: count(topics && sum(topics.map(({ partitions }) => partitions))),
          ...replication,
        },
        {
          label: 'Groups',
          href: link(['groups']),
          value: count(groups?.length),
          detail: active && `${count(active.length)} active`,
        },
        {
          label: 'Active lag',
          value: short(active && sum(active.map(({ lag }) => lag))),
          detail:
            groups &&
            `${short(sum(groups.map((one) => (one.memberCount > 0 ? 0 : one.lag))))} inactive`,
        },
        {
          label: 'Size on disk',
          value: size(directories.length === 0 ? null : sum(directories.map(({ bytes }) => bytes))),
          detail: directories.length === 0 ? '' : `fullest disk at ${Math.round(fullest * 100)}%`,
        },
      ]}
    />
  )
}
