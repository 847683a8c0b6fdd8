/** The Tiered storage page: the object store, each broker's uploads, and the restore points and tiered topics in the store. */
import type { VNode } from 'preact'
import type { BackupsView, RestorePointView, TieredStorageView } from '../endpoints.ts'
import { node } from '../../../console/api.ts'
import {
  Badge,
  Copy,
  FilterInput,
  Loaded,
  matchesFilter,
  Message,
  Note,
  PageHeader,
  ResourceLink,
  Section,
  Tiles,
} from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { useQuery } from '../../../console/use-query.ts'
import {
  ago,
  clock,
  count,
  dateTime,
  duration,
  escapeControls,
  size,
  sum,
} from '../../../console/format.ts'
import { BrokerLink } from '../../../console/pages/brokers.tsx'

export function TieredStorage(): VNode {
  const result = useQuery('GET /tiered-storage', {}, 4000)
  const urls = [...new Set(result.value?.brokers.map(({ url }) => url))]
  return (
    <>
      <PageHeader
        title="Tiered storage"
        details={urls.map((url) => (
          <span class="mono">{escapeControls(url)}</span>
        ))}
      />
      <Loaded result={result}>
        {(storage) =>
          storage.brokers.length === 0 ? (
            <p class="empty">
              No object store is configured. Set <code>remote.log.storage.url</code> on every node,
              and <code>remote.storage.enable=true</code> on each topic to tier. To back up the
              cluster, also set <code>backup.topics</code>.
            </p>
          ) : (
            <Store {...storage} />
          )
        }
      </Loaded>
    </>
  )
}

function Store({ findings, brokers, missingBrokers }: TieredStorageView): VNode {
  const backups = useQuery('GET /backups', {}, 15_000)
  const problem = findings.find(({ ok }) => !ok)
  const newest = backups.value && newestOwn(backups.value)
  const total = (bytes: readonly number[]): string =>
    `${missingBrokers.length > 0 ? '≥ ' : ''}${size(sum(bytes))}`
  const tiles = [
    {
      label: 'Remote data',
      value: total(brokers.map(({ storedBytes }) => storedBytes)),
      detail: 'in the object store',
    },
    {
      label: 'Backlog',
      value: total(brokers.map(({ waitingBytes }) => waitingBytes)),
      detail: 'not yet uploaded',
    },
    {
      label: 'Restore point',
      value: newest === undefined ? '–' : ageOf(newest),
      detail: newest && dateTime(newest.atMs),
    },
    { label: 'Backups', value: count(backups.value?.backups.length), detail: 'tiered topics' },
  ]
  const listed = backups.value && (
    <span class="dim">Listed at {clock(backups.value.listedAtMs)}</span>
  )
  return (
    <>
      {problem !== undefined && (
        <Note tone="bad">
          <Message text={problem.message} />
        </Note>
      )}
      {missingBrokers.length > 0 && (
        <Note tone="warn">The uploads of broker {missingBrokers.join(' and ')} are unknown.</Note>
      )}
      <Tiles tiles={tiles} />
      {problem !== undefined && backups.value === undefined && backups.error !== undefined ? (
        <p class="empty">Backups cannot be listed while the object store is failing.</p>
      ) : (
        <Loaded result={backups}>
          {(listing) => (
            <>
              <Section title="Newest restore points" aside={listed}>
                <RestorePoints {...listing} />
              </Section>
              <Section title="Tiered topics">
                <Backups {...listing} />
              </Section>
            </>
          )}
        </Loaded>
      )}
      <Section title="Uploads by broker">
        <Table label="Uploads by broker" rows={brokers} columns={brokerColumns} empty="" />
      </Section>
    </>
  )
}

/** The store may also hold restore points of other clusters, which do not protect this one. */
function newestOwn({ restorePoints }: BackupsView): RestorePointView | undefined {
  return restorePoints.find(({ clusterId }) => clusterId === node.value?.clusterId)
}

/** The node computes the age, so that it does not depend on the browser's clock. */
function ageOf({ ageMs }: RestorePointView): string {
  return `${duration(Math.max(1000, ageMs))} ago`
}

function Problems(props: {
  readonly problems: readonly string[]
  readonly command: string
}): VNode | null {
  const { problems, command } = props
  if (problems.length === 0) return null
  return (
    <Note tone="bad">
      {problems.slice(0, 10).map((text) => (
        <div>{escapeControls(text)}</div>
      ))}
      {problems.length > 10 && <Message text={`For the other problems: ${command}`} />}
    </Note>
  )
}

function RestorePoints(listing: BackupsView): VNode {
  const { restorePoints, restorePointProblems: problems } = listing
  return (
    <>
      <Problems problems={problems} command="sluice backup status" />
      {newestOwn(listing)?.credentials === 'omitted' && (
        <Note tone="warn">
          Users cannot be restored. To back them up, set <code>backup.encryption.key</code> on all
          nodes.
        </Note>
      )}
      {(restorePoints.length > 0 || problems.length === 0) && (
        <Table
          label="Newest restore points"
          rows={restorePoints}
          columns={restorePointColumns}
          empty={
            <>
              No restore points yet. To back up the whole cluster:{' '}
              <code>sluice config set cluster 'backup.topics=.*'</code>
            </>
          }
        />
      )}
    </>
  )
}

function Backups({ backups, problems }: BackupsView): VNode {
  return (
    <>
      <Problems problems={problems} command="sluice backup list" />
      <div class="toolbar">
        <FilterInput label="Find a topic" />
      </div>
      <Table
        label="Tiered topics"
        rows={backups.filter(({ name, id }) => matchesFilter(name, id))}
        columns={backupColumns}
        empty={
          backups.length > 0 ? (
            'No matching topics.'
          ) : (
            <>
              No tiered topics yet. To tier a topic:{' '}
              <code>sluice config set topic orders remote.storage.enable=true</code>
            </>
          )
        }
      />
    </>
  )
}

function Age({ atMs }: { readonly atMs: number | null }): VNode {
  return <span title={atMs === null ? undefined : dateTime(atMs)}>{ago(atMs)}</span>
}

const restorePointColumns: readonly Column<RestorePointView>[] = [
  {
    head: 'Restore point',
    cell: ({ id, clusterId }) => (
      <>
        <span class="name">{id}</span>
        <div class="dim small">
          {clusterId === node.value?.clusterId ? 'this cluster' : `cluster ${clusterId}`}
        </div>
      </>
    ),
  },
  { head: 'Time', is: 'extra', cell: ({ atMs }) => dateTime(atMs) },
  { head: 'Taken', is: 'number', cell: ageOf },
  {
    head: 'Topics',
    is: 'number',
    cell: ({ topicCount, omittedTopics, isPartial }) => {
      const total =
        omittedTopics.length === 0 ? '' : ` of ${count(topicCount + omittedTopics.length)}`
      return `${count(topicCount)}${total}${isPartial ? ' (partial)' : ''}`
    },
  },
  { head: 'Size', is: 'number extra', cell: ({ bytes }) => size(bytes) },
  { head: 'Credentials', is: 'extra', cell: ({ credentials }) => credentials },
]

const backupColumns: readonly Column<BackupsView['backups'][number]>[] = [
  {
    head: 'Topic',
    by: ({ name }) => name,
    cell: ({ name, clusterId, deletedAtMs, remarks }) => {
      const isOwn = clusterId === node.value?.clusterId
      return (
        <>
          {isOwn && deletedAtMs === null ? (
            <ResourceLink to="topics" name={name} />
          ) : (
            <span class="name">{escapeControls(name)}</span>
          )}
          <div class="dim small">
            {[...(isOwn ? [] : [`cluster ${clusterId}`]), ...remarks].join(', ')}
          </div>
        </>
      )
    },
  },
  { head: 'Partitions', is: 'number extra', cell: ({ partitionCount }) => count(partitionCount) },
  { head: 'Offsets', is: 'number extra', cell: ({ offsetCount }) => count(offsetCount) },
  { head: 'Size', is: 'number', by: ({ bytes }) => bytes, cell: ({ bytes }) => size(bytes) },
  {
    head: 'Last upload',
    is: 'number',
    by: ({ uploadedAtMs }) => uploadedAtMs ?? -1,
    cell: ({ uploadedAtMs }) => <Age atMs={uploadedAtMs} />,
  },
  {
    head: 'Newest record',
    is: 'number extra',
    cell: ({ newestRecordAtMs }) => <Age atMs={newestRecordAtMs} />,
  },
  {
    head: '',
    is: 'buttons extra',
    cell: ({ command }) => <Copy text={command} label="Copy restore command" />,
  },
]

const brokerColumns: readonly Column<TieredStorageView['brokers'][number]>[] = [
  { head: 'Broker', cell: ({ id }) => <BrokerLink id={id} /> },
  {
    head: 'State',
    cell: ({ problem }) => (
      <>
        <Badge tone={problem === null ? 'good' : 'bad'}>
          {problem === null ? 'ok' : 'failing'}
        </Badge>
        <div class="dim small">{escapeControls(problem ?? '')}</div>
      </>
    ),
  },
  { head: 'Remote data', is: 'number', cell: ({ storedBytes }) => size(storedBytes) },
  { head: 'Backlog', is: 'number', cell: ({ waitingBytes }) => size(waitingBytes) },
]
