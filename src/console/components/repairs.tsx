/** The replicas that are corrupt or have diverged, and the repairs that have completed. */
import type { VNode } from 'preact'
import type { RepairsView } from '../../protocol/http/core/views.ts'
import { counted, escapeControls } from '../format.ts'
import { link } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { Badge, Message, Note, ResourceLink, Section, type Tone } from './basics.tsx'
import { type Column, Table } from './table.tsx'

const conditions: Readonly<Record<string, readonly [Tone, label: string, advice: string]>> = {
  corrupt: [
    'warn',
    'repairing',
    'The broker fetches these records from another replica. If this lasts, start the brokers that are down.',
  ],
  lost: ['bad', 'lost', 'No replica has an intact copy. For the remedies, run: sluice doctor'],
  diverged: [
    'bad',
    'diverged',
    'The leader lacks these records. To choose a replica, see: sluice elect unclean --help',
  ],
}

/** For the cluster, one broker or one topic. Renders nothing while there is nothing to report. */
export function Repairs(of: { readonly broker?: number; readonly topic?: string }): VNode | null {
  const { broker, topic } = of
  const { value } = useQuery(
    'GET /repairs',
    { input: broker === undefined ? {} : { broker } },
    4000,
  )
  const rows = (value?.problems ?? []).filter(
    ({ topics }) => topic === undefined || topics.includes(topic),
  )
  // The completed repairs are not counted by topic.
  const repaired = (topic === undefined ? value?.repaired : undefined) ?? []
  const missingBrokers = value?.missingBrokers ?? []
  if (rows.length + repaired.length + missingBrokers.length === 0) return null
  return (
    <Section title="Repairs">
      {rows.length > 0 && <Table label="Repairs" rows={rows} columns={columns} empty="" />}
      {repaired.map((one) => (
        <Note tone="plain">
          Broker {one.broker} has repaired {counted(one.rangeCount, 'corrupt range')} since it
          started. Check its disks.
        </Note>
      ))}
      {missingBrokers.length > 0 && (
        <Note tone="warn">The repairs of broker {missingBrokers.join(' and ')} are unknown.</Note>
      )}
    </Section>
  )
}

const columns: readonly Column<RepairsView['problems'][number]>[] = [
  {
    head: 'Broker',
    cell: ({ broker }) => (
      <a class="name" href={link(['brokers', String(broker)])}>
        Broker {broker}
      </a>
    ),
  },
  {
    head: 'State',
    cell: ({ condition }) => {
      const [tone = 'bad', label = condition] = conditions[condition] ?? []
      return <Badge tone={tone}>{label}</Badge>
    },
  },
  {
    head: 'Topics',
    is: 'extra',
    cell: ({ topics }) => (
      <span class="readers">
        {topics.map((name) => (
          <ResourceLink to="topics" name={name} />
        ))}
      </span>
    ),
  },
  {
    head: 'Records',
    is: 'wide',
    cell: ({ condition, detail }) => (
      <>
        {escapeControls(detail ?? 'further ranges')}
        <div class="dim small">
          <Message text={conditions[condition]?.[2] ?? ''} />
        </div>
      </>
    ),
  },
]
