/** The Mirrors page: each source cluster, with the state and lag of its mirror topics. */
import type { VNode } from 'preact'
import type { MirrorView } from '../endpoints.ts'
import {
  Badge,
  Loaded,
  Message,
  Note,
  PageHeader,
  ResourceLink,
  Section,
  type Tone,
} from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { useQuery } from '../../../console/use-query.ts'
import { count, counted, escapeControls, offset } from '../../../console/format.ts'

export function Mirrors(): VNode {
  // Each request queries the source cluster.
  const result = useQuery('GET /mirrors', {}, 5000)
  const all = result.value
  const details = all && [
    counted(all.length, 'source cluster'),
    counted(all.flatMap(({ topics }) => topics).length, 'mirror topic'),
  ]
  return (
    <>
      <PageHeader title="Mirrors" details={details} />
      <Loaded result={result}>
        {(mirrors) =>
          mirrors.length === 0 ? (
            <p class="empty">
              No mirrors. To mirror topics from a Kafka cluster, preserving offsets:{' '}
              <code>sluice mirror start --from kafka:9092 --topics orders</code>
            </p>
          ) : (
            mirrors.map((mirror) => <Mirror {...mirror} />)
          )
        }
      </Loaded>
    </>
  )
}

function Mirror({ sourceId, from, pattern, phase, notes, topics }: MirrorView): VNode {
  const isStopped = topics.some(({ state }) => state === 'stopped')
  const aside = (
    <ul class="facts">
      <li>
        <Badge tone={phase === 'running' ? 'good' : 'plain'}>{phase}</Badge>
      </li>
      <li>
        topics <span class="mono">{escapeControls(pattern)}</span>
      </li>
      <li>
        cluster <span class="mono">{escapeControls(sourceId)}</span>
      </li>
    </ul>
  )
  return (
    <Section title={`From ${from}`} aside={aside}>
      {notes.length > 0 && (
        <Note tone={isStopped ? 'warn' : 'plain'}>
          {notes.map((text) => (
            <div>
              <Message text={text} />
            </div>
          ))}
        </Note>
      )}
      <Table
        label="Mirror topics"
        rows={topics}
        columns={columns}
        empty="No mirror topics that you may describe."
      />
    </Section>
  )
}

const tones: Readonly<Record<string, Tone>> = {
  stopped: 'bad',
  waiting: 'warn',
  'caught-up': 'good',
}

const columns: readonly Column<MirrorView['topics'][number]>[] = [
  {
    head: 'Topic',
    by: ({ name }) => name,
    cell: ({ name }) => <ResourceLink to="topics" name={name} />,
  },
  {
    head: 'State',
    by: ({ state }) => state,
    cell: ({ state }) => <Badge tone={tones[state] ?? 'plain'}>{state.replace('-', ' ')}</Badge>,
  },
  { head: 'Partitions', is: 'number extra', cell: ({ partitionCount }) => count(partitionCount) },
  { head: 'Sum of end offsets', is: 'number extra', cell: ({ endOffset }) => offset(endOffset) },
  { head: 'Lag', is: 'number', by: ({ lag }) => lag ?? -1, cell: ({ lag }) => count(lag) },
  {
    head: 'Open transactions',
    is: 'number extra',
    cell: ({ openTransactionCount }) => count(openTransactionCount),
  },
]
