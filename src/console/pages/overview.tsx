/** The Overview page: current problems, key figures, the history of write rate and lag, and the brokers. */
import type { VNode } from 'preact'
import type { BrokerView, GroupRow, TopicRow } from '../../protocol/http/core/views.ts'
import { node } from '../api.ts'
import { PageHeader, Loaded, Note, Section, Tiles } from '../components/basics.tsx'
import { History } from '../components/charts.tsx'
import { Banners } from '../components/health.tsx'
import { areGroupsComplete } from '../components/unresponsive-brokers.tsx'
import { link } from '../route.ts'
import { staleQueries, useQuery } from '../use-query.ts'
import { count, lagText, short, size, sum, sumIfKnown, sumLags } from '../format.ts'
import { BrokerTable, isUp } from './brokers.tsx'
import { GroupTable } from './groups.tsx'

const shownCountMax = 5

export function Overview(): VNode {
  const doctor = useQuery('GET /doctor', {}, 4000)
  const brokers = useQuery('GET /brokers')
  const groups = useQuery('GET /groups').value
  const topics = useQuery('GET /topics', {}, 5000).value
  const {
    hasController = true,
    unresponsiveBrokers = [],
    unreachableBrokers = [],
    clusterId,
  } = node.value ?? {}
  const isDenied = doctor.error?.status === 403
  const behind = (groups ?? [])
    .filter(({ lag, isLagKnown, stuck }) => lag > 0 || !isLagKnown || stuck !== null)
    .toSorted((one, other) => other.lag - one.lag)
    .toSorted((one, other) => Math.sign(other.memberCount) - Math.sign(one.memberCount))
  // The last findings stay while a request fails, but a cluster is called healthy only on current evidence.
  const isCurrent = groups !== undefined && staleQueries.value.length === 0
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
          node={{ hasController, unresponsiveBrokers, unreachableBrokers }}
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
  const downCount = brokers?.filter((broker) => !isUp(broker)).length ?? 0
  const offlineCount = sum(topics?.map(({ leaderlessCount }) => leaderlessCount) ?? [])
  const outOfSyncCount = sum(topics?.map(({ outOfSyncCount: each }) => each) ?? [])
  const replication =
    offlineCount > 0
      ? ({ detail: `${count(offlineCount)} offline`, tone: 'bad' } as const)
      : outOfSyncCount > 0
        ? ({ detail: `${count(outOfSyncCount)} under-replicated`, tone: 'warn' } as const)
        : { detail: topics && 'all in sync' }
  const active = groups?.filter(({ memberCount }) => memberCount > 0)
  const recordCount = topics && sumIfKnown(topics.map((topic) => topic.recordCount))
  const activeLag = active && sumLags(active, areGroupsComplete())
  const inactiveLag =
    groups &&
    sumLags(
      groups.filter(({ memberCount }) => memberCount === 0),
      areGroupsComplete(),
    )
  return (
    <Tiles
      tiles={[
        {
          label: 'Brokers',
          href: link(['brokers']),
          value: brokers ? `${brokers.length - downCount} of ${brokers.length}` : '–',
          ...(downCount > 0
            ? { detail: `${downCount} unavailable`, tone: 'bad' }
            : { detail: brokers && 'up' }),
        },
        {
          label: 'Topics',
          href: link(['topics']),
          value: count(topics?.length),
          detail:
            recordCount === null
              ? 'record count unknown'
              : topics && `${short(recordCount)} records`,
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
          detail: areGroupsComplete()
            ? active && `${count(active.length)} active`
            : 'some may be missing',
        },
        {
          label: 'Active lag',
          value: activeLag?.isLagKnown === false ? 'unknown' : short(activeLag?.lag),
          detail: inactiveLag && `inactive: ${lagText(inactiveLag, short)}`,
        },
        diskTile(brokers),
      ]}
    />
  )
}

function diskTile(
  brokers: readonly BrokerView[] | undefined,
): Readonly<Record<'label' | 'value' | 'detail', string>> {
  const directories = brokers?.flatMap((broker) => broker.directories ?? []) ?? []
  const usedShares = directories.flatMap(({ freeBytes, totalBytes }) =>
    freeBytes === null || totalBytes === null ? [] : 1 - freeBytes / totalBytes,
  )
  const isSizePartial = brokers?.some((broker) => broker.directories === null) === true
  return {
    label: 'Size on disk',
    value:
      directories.length === 0
        ? '–'
        : `${isSizePartial ? '≥ ' : ''}${size(sum(directories.map(({ bytes }) => bytes)))}`,
    detail:
      usedShares.length === 0
        ? ''
        : `fullest disk at ${Math.round(Math.max(...usedShares) * 100)}%`,
  }
}
