/** The page of one topic, with tabs for its records, partitions, settings and events, and those that features add. */
import type { VNode } from 'preact'
import { useContext } from 'preact/hooks'
import type { TopicView } from '../../protocol/http/core/views.ts'
import { node } from '../api.ts'
import { Badge, PageHeader, Loaded, Section, Tabs } from '../components/basics.tsx'
import { ChangeButton } from '../components/change.tsx'
import { numberField, settingHint, settingValue } from '../fields.ts'
import { History } from '../components/charts.tsx'
import { Repairs } from '../components/repairs.tsx'
import { SettingTables } from '../components/settings.tsx'
import { type Column, Table } from '../components/table.tsx'
import { link } from '../route.ts'
import { ProduceButton } from '../records/produce.tsx'
import { RecordsTab } from '../records/records.tsx'
import { useQuery } from '../use-query.ts'
import { counted, offset, rate, retention, size } from '../format.ts'
import { BrokerLink } from './brokers.tsx'
import { Readers } from './topics.tsx'
import { Timeline } from './why.tsx'
import { Features, type TopicTab } from '../console-feature.ts'

const firstTabs: readonly TopicTab[] = [
  {
    name: 'records',
    label: 'Records',
    showsRecords: true,
    render: (topic) => <RecordsTab topic={topic} />,
  },
  { name: 'partitions', label: 'Partitions', render: (topic) => <Partitions topic={topic} /> },
]
const lastTabs: readonly TopicTab[] = [
  { name: 'settings', label: 'Settings', render: ({ name }) => <Settings name={name} /> },
  { name: 'why', label: 'Events', render: ({ name }) => <Timeline of={{ type: 'topic', name }} /> },
]

export function Topic({
  name,
  tab: requestedTab,
}: {
  readonly name: string
  readonly tab: string | undefined
}): VNode {
  const result = useQuery('GET /topics/{topic}', { name })
  const topic = result.value
  const featureTabs = useContext(Features).flatMap(({ topicTabs = [] }) => topicTabs)
  const shown = [...firstTabs, ...featureTabs, ...lastTabs].filter(
    ({ showsRecords }) => showsRecords !== true || node.value?.showsRecords === true,
  )
  const tab = shown.find((each) => each.name === requestedTab) ?? shown[0]
  const labels = shown.map((each) => [each.name, each.label] as const)
  const details = topic && [
    ...(topic.isProtected === true ? [<Badge tone="plain">protected from deletion</Badge>] : []),
    ...(topic.owner === null ? [] : [topic.owner]),
    counted(topic.partitions.length, 'partition'),
    `replication factor ${topic.replicationFactor}`,
    ...(topic.retention === null
      ? []
      : [
          `cleanup policy ${topic.retention.cleanupPolicy === '' ? 'none' : topic.retention.cleanupPolicy}`,
          `retention ${retention(topic.retention)}${topic.retention.isTiered ? ', tiered' : ''}`,
        ]),
    topic.recordCount === null ? 'record count unknown' : counted(topic.recordCount, 'record'),
    ...(topic.bytes === null ? [] : [size(topic.bytes)]),
    ...(topic.rate === null ? [] : [`${rate(topic.rate)} written`]),
    <>
      consumed by <Readers readers={topic.readers} countMax={4} />
    </>,
  ]
  return (
    <>
      <PageHeader above="Topics" title={name} details={details}>
        {topic?.isInternal === false && <Buttons name={name} />}
      </PageHeader>
      <Loaded result={result}>
        {(known) => (
          <>
            <Tabs
              label="Topic sections"
              path={['topics', name]}
              tabs={labels}
              current={tab?.name}
            />
            {tab?.render(known)}
          </>
        )}
      </Loaded>
    </>
  )
}

function Buttons({ name }: { readonly name: string }): VNode {
  return (
    <>
      <ProduceButton topic={name} />
      <ChangeButton
        isDangerous
        title="Delete topic"
        endpoint="DELETE /topics/{topic}"
        confirmText={name}
        request={() => ({ name })}
        next={() => link(['topics'])}
      />
    </>
  )
}

type PartitionRow = TopicView['partitions'][number]

function Partitions({ topic: { name, partitions } }: { readonly topic: TopicView }): VNode {
  const canElectPreferred = ({
    leader,
    replicas: [first],
    isr,
    demotedReplicas,
  }: PartitionRow): boolean =>
    first !== undefined &&
    first !== leader &&
    isr.includes(first) &&
    !demotedReplicas.includes(first)
  const aside = (
    <span class="actions">
      {partitions.some(canElectPreferred) && (
        <ChangeButton
          title="Elect preferred leaders"
          endpoint="POST /topics/{topic}/elect"
          request={() => ({ name })}
        />
      )}
      <ChangeButton
        title="Add partitions"
        endpoint="POST /topics/{topic}/partitions"
        fields={{
          total: {
            label: 'Total partitions',
            apiName: 'partitions',
            is: 'number',
            value: String(partitions.length + 1),
            isNeeded: true,
          },
          force: {
            label: 'If keys would miss their records, state or jobs',
            options: ['reject', 'force'],
            names: { reject: 'Reject the change', force: 'Force the change' },
          },
        }}
        request={({ total, force }) => ({
          name,
          input: { partitions: 0, ...numberField('partitions', total), force: force === 'force' },
        })}
      />
    </span>
  )
  return (
    <>
      <Repairs topic={name} />
      <Section title="Partitions" aside={aside}>
        <Table label="Partitions" rows={partitions} columns={partitionColumns(name)} empty="" />
      </Section>
      <History of={{ topic: name }} />
    </>
  )
}

function partitionColumns(name: string): readonly Column<PartitionRow>[] {
  return [
    {
      head: 'Partition',
      by: ({ partition }) => String(partition),
      cell: ({ partition }) => (
        <a class="name" href={link(['topics', name], { partition })}>
          {partition}
        </a>
      ),
    },
    {
      head: 'Leader',
      by: ({ leader }) => String(leader),
      cell: ({ leader }) =>
        leader === null ? <Badge tone="bad">none</Badge> : <BrokerLink id={leader} />,
    },
    {
      head: 'Replicas',
      cell: (partition) =>
        partition.replicas.map((id) => <Replica id={id} partition={partition} />),
    },
    { head: 'Leader epoch', is: 'number extra', cell: ({ leaderEpoch }) => leaderEpoch },
    { head: 'Start offset', is: 'number extra', cell: ({ startOffset }) => offset(startOffset) },
    {
      head: 'End offset',
      is: 'number',
      by: ({ highWatermark }) => highWatermark ?? -1,
      cell: ({ highWatermark }) => offset(highWatermark),
    },
    {
      head: 'Size',
      is: 'number extra',
      by: ({ bytes }) => bytes ?? -1,
      cell: ({ bytes }) => size(bytes),
    },
  ]
}

function Replica({
  id,
  partition,
}: {
  readonly id: number
  readonly partition: PartitionRow
}): VNode {
  if (partition.addingReplicas.includes(id)) return <Badge tone="warn">adding broker {id}</Badge>
  if (partition.removingReplicas.includes(id))
    return <Badge tone="warn">removing broker {id}</Badge>
  if (partition.demotedReplicas.includes(id)) return <Badge tone="warn">broker {id} demoted</Badge>
  return partition.isr.includes(id) ? (
    <Badge tone="plain">{id}</Badge>
  ) : (
    <Badge tone="bad">broker {id} out of sync</Badge>
  )
}

function Settings({ name }: { readonly name: string }): VNode {
  const endpoint = 'PATCH /topics/{topic}/config'
  return (
    <SettingTables
      result={useQuery('GET /topics/{topic}/config', { name })}
      actions={({ key, value, source, isReadOnly }) =>
        !isReadOnly && (
          <>
            {source === 'topic' && (
              <ChangeButton
                label="Unset"
                title={`Unset ${key}`}
                endpoint={endpoint}
                request={() => ({ name, input: { [key]: null } })}
              />
            )}
            <ChangeButton
              label="Change"
              title={`Set ${key}`}
              endpoint={endpoint}
              fields={{ next: { label: key, value, hint: settingHint(key) } }}
              request={({ next }) => ({ name, input: { [key]: settingValue(key, next) } })}
            />
          </>
        )
      }
    />
  )
}
